/**
 * Derives the tiles and the participant list of a call, and measures audio levels and connection quality.
 * @module
 */
import { POOR_GRADE, grade } from '../client/room/quality.js';
import { isScreen, labelOf, people } from '../client/room/roster.js';
import { SpeakerDetector } from '../client/room/speaker.js';
import { received, sent } from '../client/stats.js';

const NOT_MUTED = { audio: false, video: false };

/** The IDs of the user's own tiles. They cannot collide with publication names. */
export const SELF = { camera: ':camera', screen: ':screen' };

/**
 * @typedef {object} LocalState the user's local state
 * @property {string} name
 * @property {string} key the user's key in people()
 * @property {boolean} microphone
 * @property {boolean} videoOn
 * @property {boolean} sharing
 * @property {boolean} [viewOnly] the user may not publish and has no tile
 * @property {(publication: string) => boolean} isOwn
 */

/**
 * Returns the tiles of a call: the user's first, then the others in joining order. A participant who may publish but
 * does not has a placeholder.
 * @param {import('../client/room/roster.js').Room} room
 * @param {LocalState} own
 * @param {{speaking: string | null, grades: Map<string, import('../client/room/quality.js').Grade>}} monitor
 * @param {(publication: string) => boolean} [isPaused]
 * @returns {import('./tiles/tiles.js').View[]}
 */
export function viewsOf(room, own, { speaking, grades }, isPaused = () => false) {
  /** @param {string} id */
  const common = (id) => ({
    id, slot: id, own: false, microphone: true, videoOn: true, hand: false, muted: NOT_MUTED,
    speaking: id === speaking, grade: grades.get(id) ?? null, paused: isPaused(id),
  });
  /** @param {'camera' | 'screen'} which */
  const ownView = (which) => {
    const publication = room.publications.find((p) => own.isOwn(p.publication) && isScreen(p.publication) === (which === 'screen'));
    return { ...common(SELF[which]), name: 'You', person: own.name, kind: which, own: true, muted: publication?.muted ?? NOT_MUTED };
  };
  const remaining = new Set(room.publications.filter((p) => !own.isOwn(p.publication)));
  /** @param {import('../client/room/roster.js').Publication} publication @param {string} name @returns {import('./tiles/tiles.js').View} */
  const remoteView = ({ publication, muted }, name) => ({ ...common(publication), name, kind: isScreen(publication) ? 'screen' : 'camera', muted });
  const everyone = people(room);
  const hand = Boolean(everyone.find((person) => person.key === own.key)?.state.hand);
  /** @type {import('./tiles/tiles.js').View[]} */
  const views = own.viewOnly ? [] : [{ ...ownView('camera'), microphone: own.microphone, videoOn: own.videoOn, hand }];
  if (own.sharing) views.push(ownView('screen'));
  const senders = new Set(room.participants.filter((p) => p.grants.includes('publish')).map((p) => p.participant));
  for (const { key, name, camera, screen, microphone, videoOn, state, participants } of everyone) {
    const personal = { slot: `:person:${key}`, hand: Boolean(state.hand) };
    if (camera && remaining.delete(camera)) views.push({ ...remoteView(camera, name), ...personal, microphone, videoOn });
    else if (key !== own.key && participants.some((id) => senders.has(id))) {
      views.push({ ...common(personal.slot), ...personal, name, kind: 'camera', microphone: false, videoOn: false, placeholder: true });
    }
    if (screen && remaining.delete(screen)) views.push(remoteView(screen, name));
  }
  // One identity may have more publications than a camera and a screen.
  for (const publication of remaining) views.push(remoteView(publication, publication.name || labelOf(publication.publication)));
  return views;
}

/**
 * Returns the entries of the participant list.
 * @param {import('../client/room/roster.js').Room} room
 * @param {LocalState} own
 * @param {import('./tiles/tiles.js').View[]} views
 */
export function peopleOf(room, own, views) {
  const byId = new Map(views.map((view) => [view.id, view]));
  const others = people(room).filter((person) => person.key !== own.key).map((person) => {
    const names = [person.camera, person.screen].map((publication) => publication?.publication);
    const quality = room.quality[person.camera?.session ?? ''];
    const note = quality?.cause ? `their side: ${quality.cause.replaceAll('-', ' ')}` : '';
    return { key: person.key, name: person.name, own: false, views: names.flatMap((name) => byId.get(name ?? '') ?? []), note };
  });
  return [{ key: own.key, name: own.name, own: true, views: views.filter((view) => view.own), note: '' }, ...others];
}

/** CallMonitor tracks the active speaker and the quality of each connection. */
export class CallMonitor {
  #speaker = new SpeakerDetector();
  /** @type {WeakMap<RTCPeerConnection, RTCStatsReport>} */
  #previousReports = new WeakMap();
  /** @type {string | null} tile ID of the active speaker */
  speaking = null;
  /** @type {Map<string, import('../client/room/quality.js').Grade>} by tile ID */
  grades = new Map();

  /**
   * Updates the active speaker.
   * @param {import('../client/room/call.js').Call} call
   * @param {number} own the user's audio level
   * @returns {boolean} whether the active speaker changed
   */
  updateSpeaker(call, own) {
    const before = this.speaking;
    this.speaking = call.receiver.large ? reportedSpeaker(call) : this.#measuredSpeaker(call, own);
    return before !== this.speaking;
  }

  /** Finds the speaker of a small call, in which the page hears everyone. @param {import('../client/room/call.js').Call} call @param {number} own */
  #measuredSpeaker(call, own) {
    const levels = new Map([[SELF.camera, call.camera?.state === 'connected' ? own : 0]]);
    for (const [name, { pc }] of call.players) {
      if (!isScreen(name)) levels.set(name, levelOf(pc?.getReceivers().find(({ track }) => track.kind === 'audio')));
    }
    for (const [name, { pc, stream }] of call.receiver.sources) {
      if (!isScreen(name)) levels.set(name, levelOf(pc?.getReceivers().find(({ track }) => stream.getAudioTracks().includes(track))));
    }
    return this.#speaker.update(levels, performance.now());
  }

  /** Updates the grades. @param {import('../client/room/call.js').Call} call */
  async measure(call) {
    /** @type {{id: string, connection: import('../client/connection.js').Connection, statsOf: typeof received | typeof sent}[]} */
    const all = [...call.players].filter(([, player]) => player.expectsVideo).map(([name, player]) => ({ id: name, connection: player, statsOf: received }));
    if (call.camera) all.push({ id: SELF.camera, connection: call.camera, statsOf: sent });
    if (call.screen) all.push({ id: SELF.screen, connection: call.screen, statsOf: sent });
    /** @type {[string, import('../client/room/quality.js').Grade][]} */
    const grades = await Promise.all(all.map(async ({ id, connection, statsOf }) => {
      const { pc, state } = connection;
      const connected = state === 'connected';
      // A first connection attempt is not a lost connection.
      if (!connected && connection.facts.connectedMs === null && connection.facts.attempts <= 1) return [id, grade(null, true)];
      const report = connected && pc ? await pc.getStats().catch(() => null) : null;
      if (!report || !pc) return [id, grade(null, connected)];
      const flow = statsOf(report, this.#previousReports.get(pc) ?? null);
      this.#previousReports.set(pc, report);
      // Layer events can be late when sessions share a stream (sessionevents.js), so poll the status if the video
      // contradicts them.
      const layers = call.players.get(id)?.layers;
      if (layers?.current && flow.video && (flow.video.bitrate === 0) !== layers.paused) layers.refresh();
      return [id, layers?.paused ? POOR_GRADE : grade(flow, true)];
    }));
    this.grades = new Map([...grades, ...await this.#gradePeers(call.receiver.sources)]);
  }

  /** @param {Map<string, import('../client/room/peersources.js').Source>} sources @returns {Promise<[string, import('../client/room/quality.js').Grade][]>} */
  #gradePeers(sources) {
    return Promise.all([...sources].map(async ([name, { pc }]) => {
      const report = await pc?.getStats().catch(() => null);
      if (!pc || !report) return [name, grade(null, true)];
      const flow = received(report, this.#previousReports.get(pc) ?? null);
      this.#previousReports.set(pc, report);
      return [name, grade(flow, pc.connectionState === 'connected')];
    }));
  }
}

/** @param {import('../client/room/call.js').Call} call @returns {string | null} the tile ID of the loudest speaker that the gateway reports */
function reportedSpeaker(call) {
  const name = call.room.speakers.find((publication) => !isScreen(publication));
  if (name === undefined) return null;
  return call.isOwn(name) ? SELF.camera : name;
}

/** @param {RTCRtpReceiver | undefined} receiver @returns {number} the level of the received audio: 0 to 1, linear */
function levelOf(receiver) {
  const [source] = receiver?.getSynchronizationSources() ?? [];
  // A source is remembered for ten seconds after its last packet.
  const recent = source && performance.timeOrigin + performance.now() - source.timestamp < 1000;
  return recent ? source.audioLevel ?? 0 : 0;
}
