/**
 * Measures the audio levels and the connection quality of a call.
 * @module
 */
/** @import { Call } from './call.js' */
/** @import { Grade } from './quality.js' */
import { LevelMeter } from '../levelmeter.js';
import { grade } from './quality.js';
import { isScreen } from './roster.js';
import { SpeakerDetector } from './speaker.js';
import { received, sent } from '../stats.js';

const LEVEL_MS = 200;
const QUALITY_MS = 2000;

/** CallMonitor tracks the active speaker and the quality of each connection. */
export class CallMonitor {
  #speaker = new SpeakerDetector();
  #level = new LevelMeter();
  /** @type {MediaStreamTrack | undefined} what #level measures */
  #microphone;
  /** @type {WeakMap<RTCPeerConnection, RTCStatsReport>} */
  #previousReports = new WeakMap();
  /** @type {string | null} the active speaker's publication */
  speaking = null;
  /** @type {Map<string, Grade>} by publication */
  grades = new Map();

  /** @param {Call} call @param {() => void} onChange @param {AbortSignal} signal stops it */
  start(call, onChange, signal) {
    const levels = setInterval(() => {
      const before = this.speaking;
      this.speaking = call.receiver.large ? call.room.speakers.find((name) => !isScreen(name)) ?? null : this.#measuredSpeaker(call);
      if (before !== this.speaking) onChange();
    }, LEVEL_MS);
    const grades = setInterval(async () => {
      if (document.hidden) return;
      const program = call.publishers.get(call.room.program);
      if (program?.state === 'connected') program.diagnose().then(onChange); // for its warning
      await this.#measure(call);
      onChange();
    }, QUALITY_MS);
    signal.addEventListener('abort', () => {
      clearInterval(levels);
      clearInterval(grades);
      this.#level.close();
    });
  }

  /** @param {Call} call @returns {number} the user's audio level: 0 to 1, linear */
  #ownLevel({ camera }) {
    const track = camera?.stream.getAudioTracks()[0];
    if (track !== this.#microphone) this.#level.listen(camera?.stream ?? null);
    this.#microphone = track;
    const level = track?.enabled && camera?.state === 'connected' ? this.#level.now() : 0;
    return level > 0 ? 10 ** (3 * (level - 1)) : 0; // converts from the meter's 60 dB scale
  }

  /** Finds the speaker of a small call, in which the user hears everyone. @param {Call} call */
  #measuredSpeaker(call) {
    const levels = new Map([[call.nameOf('camera'), this.#ownLevel(call)]]);
    for (const [name, { pc }] of call.players) {
      if (!isScreen(name)) levels.set(name, levelOf(pc?.getReceivers().find(({ track }) => track.kind === 'audio')));
    }
    for (const [name, { pc, stream }] of call.receiver.sources) {
      if (!isScreen(name)) levels.set(name, levelOf(pc?.getReceivers().find(({ track }) => stream.getAudioTracks().includes(track))));
    }
    return this.#speaker.update(levels, performance.now());
  }

  /** Updates the grades. @param {Call} call */
  async #measure(call) {
    /** @type {{id: string, connection: import('../connection.js').Connection, statsOf: typeof received | typeof sent}[]} */
    const all = [...call.players].filter(([, player]) => player.expectsVideo).map(([name, player]) => ({ id: name, connection: player, statsOf: received }));
    for (const [id, connection] of call.publishers) all.push({ id, connection, statsOf: sent });
    /** @type {[string, Grade][]} */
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
      return [id, layers?.paused ? 'poor' : grade(flow, true)];
    }));
    this.grades = new Map([...grades, ...await this.#gradePeers(call.receiver.sources)]);
  }

  /** @param {Map<string, import('./peersources.js').Source>} sources @returns {Promise<[string, Grade][]>} */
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

/** @param {RTCRtpReceiver | undefined} receiver @returns {number} the level of the received audio: 0 to 1, linear */
function levelOf(receiver) {
  const [source] = receiver?.getSynchronizationSources() ?? [];
  // A source is remembered for ten seconds after its last packet.
  const recent = source && performance.timeOrigin + performance.now() - source.timestamp < 1000;
  return recent ? source.audioLevel ?? 0 : 0;
}
