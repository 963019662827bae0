/**
 * A client for the parts of the control API that only /admin uses: stream keys, sources, destinations, storage, nodes, webhooks and revocations.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { AdminAPI } from '../shared/adminapi.js';
import { asProblem } from '../client/problem.js';

/** A test event waits for the slowest endpoint, for up to --webhook-timeout, and a replay may move many events. */
const SLOW = { timeoutMs: 60000 };
/** A report of stored video waits for the slowest node, and for the store. */
const REPORT = { timeoutMs: 15000 };
/** The node gives a source 8 s to connect. */
const VERIFICATION = { timeoutMs: 15000 };
const MAX_PAGE = 1000;
const PARALLEL_REQUESTS = 4;
/** A view or dialog that covers all rooms reads this many. */
export const MAX_ROOMS = 1000;

/** @param {...string} segments */
const roomPath = (...segments) => `v1/rooms/${segments.map(encodeURIComponent).join('/')}`;
/** @param {string} id */
const nodePath = (id) => `v1/nodes/${encodeURIComponent(id)}`;

/**
 * Makes a request for each room, a few at a time, so that none times out in the browser's queue.
 * @template Room, T @param {Room[]} rooms @param {(room: Room) => Promise<T>} request
 */
export async function mapRooms(rooms, request) {
  const results = [];
  for (let i = 0; i < rooms.length; i += PARALLEL_REQUESTS) results.push(...await Promise.all(rooms.slice(i, i + PARALLEL_REQUESTS).map(request)));
  return results;
}

/** OperatorAPI extends AdminAPI with the routes that other pages do not need. */
export class OperatorAPI extends AdminAPI {
  /** @type {Map<string, API.Me | null>} the caller in each room */
  #callers = new Map();

  /** Returns a room's title, or else its name. @param {string} room */
  async title(room) {
    return (await this.room(room).catch(() => null))?.room.title || room;
  }

  /** @param {string} room @returns {Promise<string[] | undefined>} the token's grants in a room, unless they are unknown */
  async grants(room) {
    if (!this.#callers.get(room)) this.#callers.set(room, await this.me(room));
    return this.#callers.get(room)?.grants;
  }

  /** Call it when the token changes. */
  forgetGrants() {
    this.#callers.clear();
  }

  /** Stream keys, sources and destinations need a permanent room. @param {string} room */
  makePermanent(room) {
    return this.change(room, {});
  }

  /** Reports whether the token has "admin" on all rooms, which /v1/me does not tell. Returns null if that is unknown. */
  async isOperator() {
    try {
      await this.cluster();
      return true;
    } catch (error) {
      return asProblem(error).status === 403 ? false : null;
    }
  }

  /** @param {string} room @returns {Promise<API.Health>} */
  health(room) {
    return this.send('GET', roomPath(room, 'health'));
  }

  /** @param {string} room @returns {Promise<API.StreamKey & {secret: string}>} */
  createStreamKey(room, name = 'Encoder') {
    return this.send('POST', roomPath(room, 'keys'), { name });
  }

  /** @param {string} room @returns {Promise<{items: API.StreamKey[], last_refusal?: API.Refusal}>} */
  streamKeys(room) {
    return this.#items(room, 'keys');
  }

  /** @param {string} room @param {API.RemoteKind} kind @returns {Promise<API.Remote[]>} */
  async remotes(room, kind) {
    return /** @type {API.Remote[]} */ ((await this.#items(room, kind)).items);
  }

  /** Reads a list that always fits into one page. @template T @param {string} room @param {string} kind @returns {Promise<{items: T[]}>} */
  async #items(room, kind) {
    try {
      return await this.send('GET', roomPath(room, kind));
    } catch (error) {
      if (asProblem(error).status !== 404) throw error; // 404: the room is not permanent
      return { items: [] };
    }
  }

  /** @param {string} room @param {API.RemoteKind} kind @param {string} name @param {API.RemoteChange} settings @returns {Promise<API.Remote>} */
  putRemote(room, kind, name, settings) {
    return this.send('PUT', roomPath(room, kind, name), settings);
  }

  /** @param {string} room @param {API.RemoteKind} kind @param {string} name @param {API.RemoteChange} change @returns {Promise<API.Remote>} */
  changeRemote(room, kind, name, change) {
    return this.send('PATCH', roomPath(room, kind, name), change);
  }

  /**
   * Like changeRemote, but fails with "source-failed" and changes nothing unless the source connects with the new settings.
   * @param {string} room @param {string} name @param {API.RemoteChange} change @returns {Promise<API.Remote>}
   */
  changeVerifiedSource(room, name, change) {
    return this.send('PATCH', `${roomPath(room, 'sources', name)}?verify=true`, change, VERIFICATION);
  }

  /** @param {string} room @param {string} kind "keys", "sources" or "destinations" @param {string} id */
  deleteItem(room, kind, id) {
    return this.send('DELETE', roomPath(room, kind, id));
  }

  /** @returns {Promise<API.Storage>} */
  storage() {
    return this.pages(`v1/storage?limit=${MAX_PAGE}`, Infinity, REPORT);
  }

  /** @param {string} room @returns {Promise<API.Listing<API.Amount & {audience: string}> & {now: string}>} */
  timeline(room) {
    return this.pages(`${roomPath(room, 'dvr')}?limit=${MAX_PAGE}`, Infinity, REPORT);
  }

  /** @param {string} room @param {Date | null} to null for everything */
  eraseDVR(room, to) {
    return this.send('DELETE', roomPath(room, 'dvr') + (to ? `?to=${to.toISOString()}` : ''));
  }

  /** @param {number} limit @returns {Promise<API.Listing<API.Recording & {room: string, room_title: string, room_exists: boolean}>>} newest first */
  allRecordings(limit) {
    return this.pages(`v1/recordings?limit=${Math.min(limit, MAX_PAGE)}`, limit, REPORT);
  }

  /** @param {string} room */
  adoptOrphans(room) {
    return this.send('POST', roomPath(room, 'dvr', 'adopt'), undefined, SLOW);
  }

  /** @param {string} room */
  eraseOrphans(room) {
    return this.send('DELETE', roomPath(room, 'dvr', 'orphans'), undefined, SLOW);
  }

  /** @returns {Promise<API.Cluster>} */
  cluster() {
    return this.send('GET', 'v1/cluster');
  }

  /** @returns {Promise<API.Listing<API.Node>>} */
  nodes() {
    return this.pages('v1/nodes', Infinity);
  }

  /** @param {string} id @returns {Promise<API.Node>} as that node describes itself, with its version */
  node(id) {
    return this.send('GET', `${nodePath(id)}?direct=1`);
  }

  /** @param {string} id @returns {Promise<API.Drain>} */
  drainProgress(id) {
    return this.send('GET', `${nodePath(id)}/drain`);
  }

  /** @param {string} id @param {{deadline?: string, publishers: 'wait' | 'kick'}} request */
  drain(id, request) {
    return this.send('POST', `${nodePath(id)}/drain`, request);
  }

  /** @param {string} id */
  undrain(id) {
    return this.send('POST', `${nodePath(id)}/undrain`);
  }

  /** @param {string} id */
  removeNode(id) {
    return this.send('DELETE', nodePath(id));
  }

  /** @returns {Promise<API.Listing<API.Webhook>>} */
  webhooks() {
    return this.pages('v1/webhooks', Infinity);
  }

  /** @returns {Promise<{items: API.Pong[]}>} */
  testWebhooks() {
    return this.send('POST', 'v1/webhooks/test', undefined, SLOW);
  }

  /** @param {string} node @param {number} limit @returns {Promise<API.Listing<API.DeadLetter>>} */
  deadLetters(node, limit) {
    return this.pages(`v1/webhooks/dead?node=${encodeURIComponent(node)}&limit=${Math.min(limit, MAX_PAGE)}`, limit);
  }

  /** @param {string} node @param {string} id */
  replay(node, id) {
    return this.send('POST', `v1/webhooks/dead/${encodeURIComponent(id)}/replay?node=${encodeURIComponent(node)}`);
  }

  /** @param {string} node @returns {Promise<{replayed: number}>} */
  replayAll(node) {
    return this.send('POST', `v1/webhooks/replay?node=${encodeURIComponent(node)}`, undefined, SLOW);
  }

  /** @param {number} limit @returns {Promise<API.Listing<API.Revocation>>} */
  revocations(limit) {
    return this.pages(`v1/revocations?limit=${Math.min(limit, MAX_PAGE)}`, limit);
  }

  /** @param {Omit<API.Revocation, 'id'>} revocation @returns {Promise<{sessions: number, unreachable?: string[]}>} */
  revoke(revocation) {
    return this.send('POST', 'v1/revocations', revocation, REPORT);
  }

  /** @param {string} id */
  unrevoke(id) {
    return this.send('DELETE', `v1/revocations/${encodeURIComponent(id)}`);
  }
}
