/**
 * Creates the room of a broadcast, a meeting or a camera from a preset.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { readDVR } from './dvrfields.js';
import { Problem, asProblem } from '../client/problem.js';
import { problemText } from '../shared/refusals.js';

/** @type {API.RoomChange} */
const STREAM = { wait: true, hls: true };
export const TASKS = {
  broadcast: { access: 'public', preset: STREAM },
  meeting: { access: 'private', preset: { guests: ['publish', 'subscribe'] } },
  camera: { access: 'private', preset: STREAM },
};

/** @typedef {keyof typeof TASKS} Task */

/** Reports whether a failed request may have taken effect. @param {unknown} error */
const isUncertain = (error) => asProblem(error).status === 0 || asProblem(error).status >= 500;

/** RoomCreator serves the attempts of one form. */
export class RoomCreator {
  #page;
  /** @type {Map<string, string>} the Idempotency-Key of each request for a room whose outcome is unknown, by body */
  #keys = new Map();

  /** @param {import('./admin.js').Page} page */
  constructor(page) {
    this.#page = page;
  }

  /**
   * @template T
   * @param {Task} task @param {FormData} input
   * @param {(room: API.Room) => Promise<T>} complete adds what the task needs. If it fails, the room is removed.
   */
  async create(task, input, complete) {
    const { api, me } = this.#page;
    const secured = me?.authentication !== false;
    /** @param {string} field */
    const text = (field) => String(input.get(field) ?? '').trim();
    // An open node offers no private choice, so its cameras must not stay public once it is secured.
    const access = secured || text('access') === 'listed' ? text('access') : TASKS[task].access;
    const dvr = readDVR(input);
    const room = await this.#createRoom({
      ...TASKS[task].preset,
      name: text('name') || null,
      title: text('title'),
      public: ['public', 'listed'].includes(access),
      listed: access === 'listed',
      waiting_room: input.has('waiting_room'),
      record: input.has('record') ? 'auto' : 'off',
      member_proof: secured ? 'token' : null,
      ...(dvr && { dvr }), // a cluster that is being upgraded rejects the field
    });
    try {
      if (secured && (task === 'meeting' || access === 'private') && room.public) {
        throw new Problem({ status: 0, detail: 'Anyone could watch, because this name matches the node’s --public-rooms. Choose another name.' });
      }
      return await complete(room);
    } catch (error) {
      await api.deleteRoom(room.name).catch((failure) => { // frees the name for the next attempt
        throw new Problem({ status: 0, detail: `${problemText(error)} The unfinished room “${room.name}” could not be removed: ${problemText(failure)} Delete it from the list.` });
      });
      throw error;
    }
  }

  /** Repeats the request once if its response is lost. So does the user's next attempt. @param {API.RoomChange} settings */
  async #createRoom(settings) {
    const body = JSON.stringify(settings);
    const key = this.#keys.get(body) ?? crypto.getRandomValues(new Uint32Array(4)).join('-'); // randomUUID needs HTTPS
    this.#keys.delete(body);
    const send = () => this.#page.api.create(settings, key);
    try {
      return await send().catch((error) => (isUncertain(error) ? send() : Promise.reject(error)));
    } catch (error) {
      if (isUncertain(error)) this.#keys.set(body, key);
      throw error;
    }
  }
}
