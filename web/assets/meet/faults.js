/**
 * Says on the tile of an encoder or a camera why it has no sound or no picture.
 * @module
 */
/** @import { Faults } from '../../types/api.js' */
/** @import { Room } from '../../types/sluice.js' */
import { InfoReader } from '../client/player/info.js';
import { UNPLAYABLE, noticeForLostAudio } from '../client/problem.js';
import { callOf } from '../client/room/index.js';

/** @param {Faults} faults @returns {string} */
export function faultText({ audio, video }) {
  if (video) return `${UNPLAYABLE}\nIt has B-frames, and the server ${video === 'no-ffmpeg' ? 'has no ffmpeg to' : 'does not'} repair them.`;
  if (!audio) return '';
  const { title, detail } = noticeForLostAudio(audio);
  return `${title}\n${detail}`;
}

/** EncoderFaults asks the gateway about a publication when its tile is first drawn, and again when its cause changes. */
export class EncoderFaults {
  #meeting;
  /** @type {Map<string, {cause: string, faults: Faults}>} by publication */
  #known = new Map();

  /** @param {import('./meeting.js').Meeting} meeting */
  constructor(meeting) {
    this.#meeting = meeting;
    meeting.on('draw', ({ publications }) => {
      for (const id of this.#known.keys()) if (!publications.some((publication) => publication.id === id)) this.#known.delete(id);
    });
  }

  /** @param {string} id a publication @returns {Faults} what is known so far; the meeting is redrawn if there is more */
  of(id) {
    const { call } = this.#meeting;
    const publication = call?.publications.find((other) => other.id === id);
    if (!call?.grants.includes('subscribe') || !publication || publication.local || isFromBrowser(call, id)) return {};
    const entry = this.#known.get(id) ?? { cause: publication.cause, faults: {} };
    if (!this.#known.has(id) || entry.cause !== publication.cause) this.#ask(call, id, { ...entry, cause: publication.cause });
    return entry.faults;
  }

  /** @param {Room} call @param {string} id @param {{cause: string, faults: Faults}} entry */
  async #ask(call, id, entry) {
    this.#known.set(id, entry);
    const { base, room } = this.#meeting;
    const token = callOf(/** @type {import('../client/room/index.js').Room} */ (call))?.token ?? '';
    const info = await new InfoReader(base, room).read(token, id);
    if (!info) return;
    entry.faults = info.faults;
    this.#meeting.draw();
  }
}

/** @param {Room} call @param {string} id */
const isFromBrowser = (call, id) => call.participants.some(({ connections, camera, screen }) => connections.length > 0 && [camera?.id, screen?.id].includes(id));
