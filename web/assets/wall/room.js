/**
 * What the wall knows about one room.
 * @module
 */
/** @import { Problem } from '../client/problem.js' */
import { asProblem } from '../client/problem.js';
import { snapshotOf } from '../client/roomevents.js';
import { AdminAPI } from '../shared/adminapi.js';

const MAX_SOURCES = 1000;

/**
 * WallRoom finds the credential that a room accepts, once for all its tiles, and reads its title and the names of its
 * cameras. It keeps no stream open, because over HTTP/1.1 a browser has six connections for all rooms.
 * It fires "change".
 */
export class WallRoom extends EventTarget {
  #access;
  #api;
  #path;
  #candidate = ''; // the token of the requests, which the room may yet refuse
  /** @type {Promise<void>} reads run one after the other */
  #reads = Promise.resolve();
  #queued = 0;
  #retriedAt = 0;
  #hasDVR = false;
  /** @type {string[] | undefined} */
  #grants;
  title = '';
  live = false;
  /** @type {string | null} the accepted token, or null while the tiles must not play */
  token = null;
  /** @type {Problem | null} why there is no token */
  problem = null;
  /** Whether the room has refused every credential. It is then asked only by retry(), because the node limits failed requests. */
  refused = false;
  /** @type {Set<string>} A name stays, so that a camera that is idle or has failed keeps its tile. */
  publications = new Set();

  /** @param {string} base @param {string} name @param {import('../shared/access.js').Access} access */
  constructor(base, name, access) {
    super();
    this.base = base;
    this.name = name;
    this.#access = access;
    this.#path = `v1/rooms/${encodeURIComponent(name)}`;
    this.#api = new AdminAPI(base, () => this.#candidate);
    access.addEventListener('renewed', (event) => {
      this.token &&= /** @type {CustomEvent<string>} */ (event).detail;
      this.dispatchEvent(new Event('change'));
    });
  }

  /** Reads the room again. A failure of the network or the node leaves the tiles playing. */
  async refresh() {
    if (this.#queued === 0 && !this.refused) await this.#read();
  }

  async #read() {
    this.#queued++;
    this.#reads = this.#reads.then(() => this.#load());
    await this.#reads;
  }

  async #load() {
    try {
      const { title, live, dvr = false } = await this.#enter();
      this.refused = false;
      this.#hasDVR = dvr;
      this.title = title;
      this.live = live;
      for (const name of await this.#listPublications()) this.publications.add(name);
      this.token = await this.#access.token(); // it may have been renewed meanwhile
      this.problem = null;
    } catch (error) {
      this.problem = asProblem(error);
      if ([401, 403, 404].includes(this.problem.status)) this.token = null;
    }
    this.#queued--;
    this.dispatchEvent(new Event('change'));
  }

  /** Reports whether the room has DVR video that this viewer may see. */
  async hasTimeline() {
    if (!this.#hasDVR || this.token === null) return false;
    return this.#api.pages(`${this.#path}/dvr?limit=1`, 1).then(({ items }) => items.length > 0, () => false);
  }

  /** @param {string} input a token or the room's password */
  async useInput(input) {
    this.#access.useInput(input);
    await this.#read();
  }

  /** Tries every credential again, because the room may have become public. */
  async retry() {
    this.#access.restart();
    this.#retriedAt = performance.now();
    await this.#read();
  }

  /** When it was last retried, as performance.now(). */
  get retriedAt() {
    return this.#retriedAt;
  }

  /** @returns {Promise<{title: string, live: boolean, dvr?: boolean}>} @throws {Problem} the first refusal, if every credential is refused */
  async #enter() {
    /** @type {Problem | undefined} */
    let firstRefusal;
    for (;;) {
      try {
        this.#candidate = await this.#access.token();
        return await this.#api.send('GET', `${this.#path}/info`);
      } catch (error) {
        const problem = asProblem(error);
        if (![401, 403].includes(problem.status) || problem.problem === 'room-locked') throw problem;
        firstRefusal ??= problem;
        this.#grants = undefined;
        this.refused = !this.#access.next(problem);
        if (this.refused) throw firstRefusal;
      }
    }
  }

  /**
   * Returns the names that the caller may see. Only an admin sees idle sources, and learns that a room does not exist.
   * @returns {Promise<string[]>} @throws {Problem}
   */
  async #listPublications() {
    const grants = await this.#readGrants();
    /** @type {{publication: string}[]} */
    const found = [];
    if (grants.includes('admin')) found.push(...await this.#listSources());
    if (this.live && grants.length > 0) {
      const snapshot = await snapshotOf(`${this.base}${this.#path}/events`, () => this.#candidate);
      found.push(...snapshot?.publications ?? []);
    }
    return found.map(({ publication }) => publication);
  }

  /** @returns {Promise<string[]>} @throws {Problem} */
  async #readGrants() {
    try {
      this.#grants ??= /** @type {import('../../types/api.js').Me} */ (await this.#api.send('GET', `v1/me?room=${this.name}`)).grants;
    } catch (error) {
      if (![401, 403].includes(asProblem(error).status)) throw error;
      this.#grants = []; // an anonymous viewer of a public room
    }
    return this.#grants;
  }

  /** @returns {Promise<{publication: string}[]>} @throws {Problem} if there is no such room */
  async #listSources() {
    try {
      return (await this.#api.pages(`${this.#path}/sources`, MAX_SOURCES)).items;
    } catch (error) {
      if (!this.live && asProblem(error).status === 404) throw error; // a live room need not have been created
      return [];
    }
  }
}
