/**
 * Chooses the bearer token of the player and the publisher.
 * @module
 */
import { TabValue } from './credentials.js';
import { keyInLink } from './links.js';
import { encryptedRoom } from '../client/problem.js';
import { Membership } from '../client/room/membership.js';
import { guestIdentity, tokenFor } from './password.js';

/**
 * Access provides the bearer token for a page. It exchanges an invite for a room token and renews it, firing "renewed"
 * with the new token as detail.
 */
export class Access extends EventTarget {
  #base;
  #room;
  #credentials;
  #fallbacks;
  #token;
  #invite;
  #inputCount = 0;
  /** @type {Membership | null} */
  #membership = null;

  /**
   * @param {string} base @param {string} room
   * @param {import('./credentials.js').Credentials} credentials
   * @param {string[]} [fallbacks] tokens to try in order if the credentials are missing or rejected; '' means no token
   */
  constructor(base, room, credentials, fallbacks = []) {
    super();
    this.#base = base;
    this.#room = room;
    this.#credentials = credentials;
    this.#fallbacks = [...new Set(fallbacks)];
    this.#invite = credentials.invite;
    this.#token = this.#invite ? '' : credentials.token || (this.#fallbacks.shift() ?? '');
  }

  /**
   * @returns {Promise<string>} the current token, or '' if there is none
   * @throws {import('../client/problem.js').Problem} when joining with the invite fails, or the link has an encryption key
   */
  async token() {
    if (keyInLink() !== null) throw encryptedRoom(); // the user expects encryption, which these pages lack
    if (!this.#invite) return this.#token;
    this.#membership ??= await this.#join();
    if (!this.#invite) this.#leave(); // a token has replaced it meanwhile
    return this.#membership?.token ?? this.#token;
  }

  async #join() {
    // A publisher that reloads needs the same identity and its last room token to get its publication name back.
    const identity = new TabValue('sluice.guest');
    identity.value ||= guestIdentity();
    const previous = new TabValue(`sluice.token:guest:${this.#room}`);
    const membership = new Membership({ base: this.#base, room: this.#room, identity: identity.value, invite: this.#invite, previous: previous.value });
    const remember = () => { previous.value = membership.token; };
    await membership.join();
    remember();
    membership.addEventListener('renewed', remember);
    membership.addEventListener('renewed', () => this.dispatchEvent(new CustomEvent('renewed', { detail: membership.token })));
    return membership;
  }

  #leave() {
    this.#membership?.stop();
    this.#membership = null;
  }

  /**
   * Switches to the next credential after the gateway rejected the current one.
   * @param {import('../client/problem.js').Problem | undefined} problem
   * @returns {boolean} whether there is another credential to try
   */
  next(problem) {
    if (!problem || ![401, 403].includes(problem.status) || problem.problem === 'room-locked') return false;
    const joined = this.#membership !== null;
    this.#leave();
    if (joined && problem.problem === 'token-expired') return true; // the device slept through the renewal
    const token = this.#fallbacks.shift();
    if (token === undefined) return false;
    this.#invite = '';
    this.#token = token;
    return true;
  }

  /**
   * Replaces all credentials with the user's input.
   * @param {string} input a token or the room's password
   * @returns {Promise<boolean>} false if a later call superseded this one
   */
  async useInput(input) {
    const inputNumber = ++this.#inputCount;
    const token = await tokenFor(this.#base, this.#room, input);
    if (inputNumber !== this.#inputCount) return false;
    this.useToken(token);
    return true;
  }

  /** Replaces all credentials with a token. An empty one keeps the invite. @param {string} token */
  useToken(token) {
    this.#leave();
    this.#credentials.token = token;
    this.#token = this.#credentials.token;
    this.#invite = this.#credentials.invite;
    this.#fallbacks = [];
  }
}
