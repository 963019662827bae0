/**
 * An audio-only WHEP player for a speaker session, which the gateway switches between the loudest publications.
 * @module
 */
import { Connection } from '../connection.js';
import { withStereo } from '../sdp.js';

/** SpeakerPlayer plays in an audio element, and removes that element when it stops. It fires "session" for each session. */
export class SpeakerPlayer extends Connection {
  #audio;
  /** The node that serves the session, with which a session's ID begins. */
  node = '';

  /**
   * @param {object} options
   * @param {string} options.url /whep/{room}?follow=speakers&…
   * @param {() => string} options.token
   * @param {() => RTCIceServer[]} options.iceServers
   * @param {HTMLAudioElement} options.audio
   */
  constructor({ audio, ...options }) {
    super({ ...options, role: 'viewer', offered: withStereo, prepare: (pc) => { pc.addTransceiver('audio', { direction: 'recvonly' }); } });
    this.#audio = audio;
  }

  /** @param {import('../session.js').Session} session */
  onSession(session) {
    this.node = /\/s\/([^/]+)\.[^/.]*$/.exec(session.url)?.[1] ?? '';
    this.#audio.srcObject = new MediaStream(this.pc?.getReceivers().map(({ track }) => track) ?? []);
    this.dispatchEvent(new Event('session'));
  }

  /** @param {boolean} muted */
  setMuted(muted) {
    this.#audio.muted = muted;
  }

  stop() {
    super.stop();
    this.#audio.srcObject = null;
    this.#audio.remove();
  }
}

/**
 * Mutes all players but those on the node that has the most. Each node chooses speakers by itself, so during a drain two
 * would send the same voice.
 * @param {SpeakerPlayer[]} players
 */
export function playOneNode(players) {
  /** @param {SpeakerPlayer} player */
  const connected = ({ node }) => players.filter((other) => other.node === node && other.state === 'connected').length;
  const [best] = players.toSorted((a, b) => connected(b) - connected(a));
  for (const player of players) player.setMuted(player.node !== best.node);
}
