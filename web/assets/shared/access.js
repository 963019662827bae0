/**
 * Chooses the bearer token of the player and the publisher.
 * @module
 */
import { TabValue } from './credentials.js';
import { keyInLink } from './links.js';
import { Problem, asProblem, encryptedRoom, isTransient } from '../client/problem.js';
import { request } from '../client/request.js';
import { Membership } from '../client/room/membership.js';

/** Matches a JWT (RFC 7519 section 3), which is assumed not to be a password. */
const JWT = /^[\w-]+\.[\w-]+\.[\w-]*$/;

/** Only /meet lets a guest wait for a moderator. */
const notAdmitted = () => new Problem({
  status: 403,
  name: 'not-admitted',
  advice: { title: 'This room has a waiting room.', detail: 'A moderator admits each person.', next: 'Ask the host for the link to the meeting, and join there.' },
});

/** Returns a random identity for a guest who gives no name. */
const guestIdentity = () => `guest-${crypto.getRandomValues(new Uint32Array(1))[0]}`;

/**
 * Access provides the bearer token for a page. It exchanges an invite for a room token and renews it, firing "renewed"
 * with the new token as detail.
 */
export class Access extends EventTarget {
  #base;
  #room;
  #credentials;
  #allFallbacks;
  /** @type {string[]} those that are left */
  #fallbacks = [];
  #token = '';
  #invite = '';
  /** What the user has typed, until the gateway has said whether it is the room's password. */
  #input = '';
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
    this.#allFallbacks = fallbacks;
    this.restart();
  }

  /**
   * @returns {Promise<string>} the current token, or '' if there is none
   * @throws {import('../client/problem.js').Problem} when joining with the invite or the password fails, or the link has an encryption key
   */
  async token() {
    if (keyInLink() !== null) throw encryptedRoom(); // the user expects encryption, which these pages lack
    while (this.#input) await this.#tryAsPassword(this.#input);
    if (!this.#invite) return this.#token;
    this.#membership ??= await this.#join();
    if (!this.#invite) this.#leave(); // a token has replaced it meanwhile
    return this.#membership?.token ?? this.#token;
  }

  /** Exchanges the input for a room token. If it is not the password, it may be a key, which the next request shows. @param {string} input */
  async #tryAsPassword(input) {
    let token = input;
    try {
      const url = `${this.#base}v1/rooms/${encodeURIComponent(this.#room)}/join`;
      const response = await request(url, '', { method: 'POST', body: { identity: guestIdentity(), password: input } });
      if (response.status === 202) throw notAdmitted();
      ({ token } = await response.json());
    } catch (error) {
      const problem = asProblem(error);
      const isBlockedByProxy = problem.problem === '' && !isTransient(problem);
      const mayBeKey = isBlockedByProxy || ['join-refused', 'field-invalid'].includes(problem.problem);
      if (input === this.#input && !mayBeKey) throw error;
    }
    if (input === this.#input) this.useToken(token);
  }

  async #join() {
    // A publisher that reloads needs the same identity and its last room token to get its publication name back.
    // Another invite gets another identity, because this one may be revoked.
    const identity = new TabValue(`sluice.guest:${this.#invite.slice(-6)}`);
    identity.value ||= guestIdentity();
    const previous = new TabValue(`sluice.token:guest:${this.#room}`);
    const membership = new Membership({ base: this.#base, room: this.#room, identity: identity.value, invite: this.#invite, previous: previous.value });
    const remember = () => { previous.value = membership.token; };
    await membership.join();
    if (membership.waiting) throw notAdmitted();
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
    if (!problem || this.#input) return false;
    const isCredentialAtFault = [401, 403].includes(problem.status) && !['room-locked', 'not-admitted'].includes(problem.problem);
    if (!isCredentialAtFault) return false;
    const joined = this.#membership !== null;
    this.#leave();
    if (joined && problem.problem === 'token-expired') return true; // the device slept through the renewal
    const token = this.#fallbacks.shift();
    if (token === undefined) return false;
    this.#invite = '';
    this.#token = token;
    return true;
  }

  /** Replaces all credentials with the user's input, which the next token() tries. @param {string} input a token or the room's password */
  useInput(input) {
    if (!input || JWT.test(input.trim())) this.useToken(input);
    else this.#input = input;
  }

  /** Makes the next token() start again with the first credential, because the room's settings may have changed. */
  restart() {
    this.#leave();
    this.#fallbacks = [...new Set(this.#allFallbacks)];
    this.#invite = this.#credentials.invite;
    this.#token = this.#invite ? '' : this.#credentials.token || (this.#fallbacks.shift() ?? '');
  }

  /** Replaces all credentials with a token. An empty one keeps the invite. @param {string} token */
  useToken(token) {
    this.#leave();
    this.#input = '';
    this.#credentials.token = token;
    this.#token = this.#credentials.token;
    this.#invite = this.#credentials.invite;
    this.#fallbacks = [];
  }
}
