/**
 * The receiving side of a call: plays the other participants' publications, from the gateway or from a peer.
 *
 * Video is received only for the tiles that are on screen. In a small call, every publication has a session, with its
 * audio. In a large one, only those tiles have sessions, which are reused when the tiles change, and a few speaker
 * sessions carry the audio.
 * @module
 */
/** @import { Connection } from '../connection.js' */
/** @import { Publication } from './roster.js' */
/** @import { Steering } from './tileplayer.js' */
import { PeerSources } from './peersources.js';
import { isScreen } from './roster.js';
import { SpeakerPlayer, playOneNode } from './speakerplayer.js';
import { StartQueue } from './startqueue.js';
import { TilePlayer } from './tileplayer.js';

export const LARGE_ABOVE = 12; // publications of other participants
const SMALL_UP_TO = 10; // lower, so that one participant who comes and goes does not change the mode each time
const SPEAKER_SESSIONS = 4;
const HANDOVER_MS = 3000; // how long speaker sessions stay open after a call has become small
const SPARE_MS = 30000; // how long an unused session stays open

/**
 * @typedef {object} Elements provides the elements to play in
 * @property {(publication: string) => HTMLVideoElement} video
 * @property {() => HTMLAudioElement} audio returns a new element
 *
 * @typedef {Map<string, {video: boolean, priority: number}>} Demand the tiles of the current page, by publication
 */

/** Receiver fires "change" when a player or a source changes, and "refused" with {problem, retry} as detail. */
export class Receiver extends EventTarget {
  #whep; // the room's WHEP URL
  #own;
  #elements;
  #credentials;
  #encrypting;
  #isVideoOff;
  #peers;
  #starts = new StartQueue();
  /** The secret that gives all sessions one bandwidth budget. */
  #budget = Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, '0')).join('');
  /** @type {Map<string, Publication>} what the user may play from the gateway, by name */
  #available = new Map();
  /** @type {Demand} */
  #demand = new Map();
  /** @type {Map<TilePlayer, number>} parked players, with the timers that close them */
  #spares = new Map();
  /** @type {SpeakerPlayer[]} */
  #speakers = [];
  #handoverTimer = 0; // closes the speaker sessions
  /** Whether only the loudest participants are heard. */
  large = false;
  /** @type {Map<string, TilePlayer>} by publication */
  players = new Map();

  /**
   * @param {object} options
   * @param {string[]} options.own the names of the user's publications
   * @param {import('./membership.js').Membership} options.membership
   * @param {Elements} options.elements
   * @param {import('../peerconnection.js').Encrypting} options.encrypting
   * @param {(publication: string) => boolean} [options.isVideoOff]
   */
  constructor({ own, membership, elements, encrypting, isVideoOff = () => false }) {
    super();
    this.#isVideoOff = isVideoOff;
    this.#whep = membership.whip.replace(/\/whip\/([^/?]+)(\/[^/]*)?$/, '/whep/$1');
    this.#own = own;
    this.#encrypting = encrypting;
    this.#elements = elements;
    this.#credentials = { token: () => membership.token, iceServers: () => membership.iceServers };
    this.#peers = new PeerSources((name) => elements.video(name), () => this.#onSourceChange());
  }

  /** @returns {Connection[]} everything that may have a session */
  get connections() {
    return [...this.players.values(), ...this.#spares.keys(), ...this.#speakers];
  }

  /** The peers' media that is on screen, by publication. */
  get sources() {
    return this.#peers.shown;
  }

  /** @param {string} publication @returns {boolean} whether the receiver needs its video element */
  uses(publication) {
    return this.players.has(publication) || this.#peers.has(publication);
  }

  /** @param {Publication[]} publications those that the user may play */
  update(publications) {
    const others = publications.filter((p) => !this.#own.includes(p.publication));
    this.#available = new Map(others.map((p) => [p.publication, p]));
    queueMicrotask(() => this.#sync()); // after the redraw, so that a new session knows its tile
  }

  /** Sets the tiles that are on screen. @param {Demand} demand */
  show(demand) {
    this.#demand = demand;
    this.#sync();
  }

  /** @param {string} publication @returns {MediaStream | null} the peer's stream that is on screen */
  sourceOf(publication) {
    return this.sources.get(publication)?.stream ?? null;
  }

  /**
   * Shows a publication from a peer's stream, or from the gateway again. The old source plays until the new one has a
   * frame.
   * @param {string} publication
   * @param {MediaStream | null} stream null for the gateway
   * @param {RTCPeerConnection | null} [pc] the stream's connection, for audio levels and statistics
   * @returns {Promise<boolean>} true after the swap, false if another change came first
   */
  setSource(publication, stream, pc = null) {
    // A session that was opened for an earlier swap has already been offered to that one.
    if (this.sources.has(publication)) this.#stopPlayer(publication);
    const swapped = this.#peers.set(publication, stream && { stream, pc }, () => this.#hasNoVideo(publication));
    this.#sync();
    return swapped;
  }

  /** Removes a peer's stream at once. The gateway's media follows if there is any. @param {string} publication */
  dropSource(publication) {
    if (!this.#peers.drop(publication)) return;
    const video = this.#elements.video(publication);
    video.srcObject = null;
    this.players.get(publication)?.attach(video);
    this.#onSourceChange();
  }

  /** Stops all players and forgets all sources. */
  stop() {
    this.#peers.clear();
    this.#available.clear();
    this.#sync();
    this.#stopSpeakers();
  }

  #onSourceChange() {
    this.#sync();
    this.dispatchEvent(new Event('change'));
  }

  /** @param {string} name @returns {boolean} whether no frame of the publication is expected */
  #hasNoVideo(name) {
    return !this.#demand.get(name)?.video || Boolean(this.#available.get(name)?.muted.video) || Boolean(this.players.get(name)?.layers.paused);
  }

  /** Opens, changes and closes sessions, to match the room and the demand. */
  #sync() {
    this.#syncSpeakers();
    const wanted = this.#wanted();
    for (const [name, player] of this.players) {
      if (wanted.has(name)) continue;
      if (this.large && player.reusable && !this.#peers.has(name)) this.#park(name, player);
      else this.#stopPlayer(name);
    }
    for (const [name, steering] of wanted) {
      const player = this.players.get(name);
      if (player) player.steer(steering);
      else this.#play(steering);
      player?.reporter?.update();
    }
    for (const spare of this.#spares.keys()) if (!this.large || !spare.reusable) this.#closeSpare(spare);
  }

  #syncSpeakers() {
    const large = this.#available.size > (this.large ? SMALL_UP_TO : LARGE_ABOVE);
    if (large === this.large) return;
    this.large = large;
    clearTimeout(this.#handoverTimer);
    if (!large) {
      // The gateway sends each voice on a speaker session until that publication's own session receives it.
      this.#handoverTimer = window.setTimeout(() => this.#stopSpeakers(), HANDOVER_MS);
    } else if (this.#speakers.length === 0) {
      const url = `${this.#whep}?${new URLSearchParams({ budget: this.#budget, follow: 'speakers', except: this.#own.join(',') })}`;
      this.#speakers = Array.from({ length: SPEAKER_SESSIONS }, () => new SpeakerPlayer({ url, ...this.#credentials, audio: this.#elements.audio() }));
      for (const player of this.#speakers) {
        for (const type of ['session', 'state']) player.addEventListener(type, () => playOneNode(this.#speakers));
        this.#start(player);
      }
    }
  }

  #stopSpeakers() {
    clearTimeout(this.#handoverTimer);
    for (const player of this.#speakers.splice(0)) player.stop();
  }

  /** @returns {Map<string, Steering>} the sessions that are needed, by publication, highest priority first */
  #wanted() {
    // When a call becomes large, its sessions keep their audio until the speaker sessions are up. The gateway does not
    // send the same audio on both.
    const handingOver = this.#speakers.every((player) => player.facts.connectedMs === null);
    const names = this.large ? new Set([...this.#demand.keys(), ...this.players.keys()]) : this.#available.keys();
    /** @type {Steering[]} */
    const wanted = [];
    for (const publication of names) {
      if (!this.#available.has(publication) || !this.#peers.usesGateway(publication)) continue;
      const tile = this.#demand.get(publication);
      const kept = handingOver && this.players.get(publication)?.steering.audio === true;
      // A screen's audio stays with its video, because it may be music or a film.
      const audio = !this.large || kept || (tile !== undefined && isScreen(publication));
      if (tile || audio) wanted.push({ publication, audio, video: tile?.video ?? false, priority: tile?.priority ?? 0 });
    }
    return new Map(wanted.sort((a, b) => b.priority - a.priority).map((steering) => [steering.publication, steering]));
  }

  /** Plays a publication on a spare session, or else on a new one. @param {Steering} steering */
  #play(steering) {
    const name = steering.publication;
    const video = this.#elements.video(name);
    const spares = this.sources.has(name) ? [] : [...this.#spares.keys()].filter((player) => player.reusable);
    const spare = spares.find((player) => player.steering.publication === name) ?? spares.at(-1);
    if (spare) {
      clearTimeout(this.#spares.get(spare));
      this.#spares.delete(spare);
      this.players.set(name, spare);
      spare.retarget(steering, video);
      return;
    }
    const player = new TilePlayer({ steering, video, endpoint: (next) => this.#endpoint(next), ...this.#credentials });
    this.players.set(name, player);
    // A shared screen sends frames only when it changes.
    player.isStill = () => this.#isVideoOff(player.steering.publication) || (isScreen(player.steering.publication) && player.facts.firstFrameMs !== null);
    if (this.sources.has(name)) player.detach();
    player.addEventListener('state', () => {
      if (player.state === 'connected' && this.players.get(name) === player) this.#peers.offer(name, player, () => this.#hasNoVideo(name));
    });
    player.layers.addEventListener('change', () => this.dispatchEvent(new Event('change')));
    this.#start(player);
  }

  /** @param {Steering} steering */
  #endpoint({ publication, audio, video, priority }) {
    const query = new URLSearchParams({ budget: this.#budget, audio: String(audio), video: String(video), priority: String(priority) });
    return `${this.#whep}/${encodeURIComponent(publication)}?${query}`;
  }

  /** @param {Connection} player */
  #start(player) {
    player.encrypting = this.#encrypting;
    this.#starts.add(player);
    player.addEventListener('state', (event) => {
      const { state, problem } = /** @type {CustomEvent} */ (event).detail;
      const current = () => this.connections.includes(player);
      if (state === 'stopped' || !current()) return;
      const retry = () => current() && player.start();
      if (state === 'refused' && problem) this.dispatchEvent(new CustomEvent('refused', { detail: { problem, retry } }));
      if (state === 'connected') this.#sync();
      queueMicrotask(() => this.dispatchEvent(new Event('change'))); // a redraw must not interrupt #sync
    });
  }

  /** @param {string} name @param {TilePlayer} player */
  #park(name, player) {
    this.players.delete(name);
    this.#spares.set(player, window.setTimeout(() => this.#closeSpare(player), SPARE_MS));
    player.park();
    player.reporter?.update();
  }

  /** @param {TilePlayer} player */
  #closeSpare(player) {
    clearTimeout(this.#spares.get(player));
    this.#spares.delete(player);
    player.stop();
  }

  /** @param {string} name */
  #stopPlayer(name) {
    const player = this.players.get(name);
    this.players.delete(name);
    player?.stop();
  }
}
