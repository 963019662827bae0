/**
 * Direct connections for a call. It follows the plan of the room's owner, and reports what the user measures and
 * receives. In a room whose setting "direct" is off it creates no connection, request or timer.
 * @module
 */
import { UplinkMeter } from './meter.js';
import { DirectReceiver } from './receiver.js';
import { OFF, stunServers } from './rules.js';
import { DirectSender } from './sender.js';
import { problemOf } from '../problem.js';
import { fetchWithToken } from '../token.js';

const TICK_MS = 200;
const MEASURE_MS = 2000;
const REPORT_TIMEOUT_MS = 3000;
const REPORT_RETRY_MS = 1000;
const MAX_ID = 64; // characters; replies repeat the ID, and count towards the user's own limits

/** Direct fires "change" when the plan, a path or a measurement has changed. */
export class Direct extends EventTarget {
  #call;
  #membership;
  #sender;
  #receiver;
  #listeners = new AbortController();
  #timer = 0;
  #ticking = false;
  #measureAt = 0;
  #reporting = false;
  #reported = ''; // the publications and paths of the last accepted report
  #reportAt = 0; // when the next periodic report is due
  #retryAt = 0;
  /** @type {import('./rules.js').Plan} */
  plan = OFF;
  meter = new UplinkMeter();

  /** @param {import('../room/call.js').Call} call has not started yet @param {import('../room/membership.js').Membership} membership */
  constructor(call, membership) {
    super();
    this.#call = call;
    this.#membership = membership;
    const linkOptions = () => ({ iceServers: stunServers(membership.iceServers), encrypting: call.encrypting, signal: call.signal.bind(call) });
    this.#sender = new DirectSender(call, linkOptions);
    this.#receiver = new DirectReceiver(call, linkOptions, {
      url: () => call.participantURL(new URL('direct/stats', membership.events).href),
      token: () => membership.token,
    });
    const options = { signal: this.#listeners.signal };
    call.addEventListener('event', (event) => this.#onEvent(/** @type {CustomEvent} */ (event).detail), options);
    call.addEventListener('signal', (event) => this.#onSignal(/** @type {CustomEvent} */ (event).detail), options);
    // Without events, a publisher would not learn that the gateway needs its media. The next stream repeats the plan.
    call.addEventListener('down', () => this.#setPlan({ ...this.plan, standby: [] }), options);
    this.#receiver.addEventListener('change', () => {
      this.#report();
      this.dispatchEvent(new Event('change'));
    }, options);
  }

  /** @returns {{publication: string, path: string, cause: string}[]} how the user receives the publications of peers */
  get paths() {
    return this.#receiver.paths;
  }

  /** Whether media travels directly, and what that costs the user's uplink; null if none does. */
  get summary() {
    const { paths, meter: { copies, bitrate } } = this;
    const used = paths.some(({ path }) => path === 'direct') || (copies > 0 && this.plan.mode === 'direct');
    return used ? { partly: paths.some(({ path }) => path !== 'direct'), copies, bitrate } : null;
  }

  /** @param {{type: string, data: import('./rules.js').Plan}} event */
  #onEvent({ type, data }) {
    if (type === 'direct.changed') this.#setPlan(data);
    else if (this.#timer) this.#update();
  }

  /** @param {import('./rules.js').Plan} plan */
  #setPlan(plan) {
    /** @param {import('./rules.js').Plan} p */
    const listsUser = (p) => p.peers.some((peer) => peer.participant === this.#call.participant);
    if (listsUser(this.plan) && !listsUser(plan)) this.#reportAt = 0; // the room has a new owner
    this.plan = plan;
    this.#update();
    this.dispatchEvent(new Event('change'));
  }

  /** @param {{from: string, kind?: string, body?: Record<string, unknown> | null}} message from any participant, so its body is unchecked */
  #onSignal({ from, kind, body }) {
    const { id, sdp, publication, candidate } = body ?? {};
    if (!kind?.startsWith('direct.') || typeof id !== 'string' || id.length > MAX_ID) return;
    const incoming = this.#receiver.find(from, id);
    const link = incoming ?? this.#sender.find(from, id);
    if (kind === 'direct.offer' && typeof sdp === 'string' && typeof publication === 'string') this.#sender.answer(this.plan, from, { id, publication, sdp });
    else if (kind === 'direct.answer' && typeof sdp === 'string') incoming?.accept(sdp);
    else if (kind === 'direct.candidate' && candidate) link?.addCandidate(candidate);
    else if (kind === 'direct.close' && link) {
      link.close(false);
      this.#update();
    }
  }

  /** Brings the connections in line with the plan, and runs the timer while there is anything to watch. */
  #update() {
    if (this.#listeners.signal.aborted) return;
    this.#sender.update(this.plan);
    this.#receiver.update(this.plan);
    this.#report();
    if (this.plan.report_interval_ms > 0 || this.#receiver.active || this.#sender.links.length > 0) {
      this.#timer ||= window.setInterval(() => this.#tick(), TICK_MS);
    } else {
      clearInterval(this.#timer);
      this.#timer = 0;
    }
  }

  async #tick() {
    if (this.#ticking) return;
    this.#ticking = true;
    try {
      await this.#receiver.check();
      this.#update();
      if (performance.now() >= this.#measureAt) await this.#measure();
    } finally {
      this.#ticking = false;
    }
  }

  async #measure() {
    this.#measureAt = performance.now() + MEASURE_MS;
    const toGateway = [...this.#sender.publishers.values()].flatMap(({ pc, standby }) => (pc && !standby ? [{ peer: '', pc, sends: true }] : []));
    const unknown = this.meter.conditions.uplink === 0;
    await this.meter.measure([...this.#sender.links, ...this.#receiver.links, ...toGateway], this.#call.room.participants.map((p) => p.participant));
    if (unknown && this.meter.conditions.uplink > 0) this.#reportAt = 0; // until the owner knows it, the limit is 2
    this.dispatchEvent(new Event('change'));
  }

  /** Sends a report if one is due, or if the user's publications or paths have changed. One is in flight at most. */
  async #report() {
    const now = performance.now();
    const interval = this.plan.report_interval_ms;
    const state = { publications: [...this.#sender.publishers.keys()], paths: this.paths };
    const text = JSON.stringify(state);
    const wanted = interval > 0 ? text !== this.#reported || now >= this.#reportAt : text !== this.#reported && state.paths.length > 0;
    if (!wanted || this.plan.reason === 'off' || this.#reporting || now < this.#retryAt || this.#listeners.signal.aborted) return;
    this.#reporting = true;
    this.#reportAt = now + interval;
    const accepted = await this.#post({ ...state, ...this.meter.conditions, bitrate: this.meter.bitrate });
    this.#reporting = false;
    this.#reported = accepted ? text : '';
    if (accepted) this.#report();
    else this.#retryAt = performance.now() + REPORT_RETRY_MS;
  }

  /** @param {object} report @returns {Promise<boolean>} whether the room's owner accepted it */
  async #post(report) {
    const { plan } = this;
    const url = this.#call.participantURL(new URL('direct/reports', this.#membership.events).href);
    const response = await fetchWithToken(url, this.#membership.token, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify(report),
      signal: AbortSignal.timeout(REPORT_TIMEOUT_MS), cache: 'no-store', credentials: 'omit', referrerPolicy: 'no-referrer',
    }).catch(() => null);
    // The room may have been changed or deleted while the event stream was down.
    const isOff = response && (response.status === 404 || (response.status === 409 && (await problemOf(response)).problem === 'direct-off'));
    if (isOff && plan === this.plan) this.#setPlan(OFF); // a newer plan may have overtaken the response
    return response?.ok ?? false;
  }

  /** Closes all direct connections. */
  stop() {
    this.#listeners.abort();
    clearInterval(this.#timer);
    this.#sender.stop();
    this.#receiver.stop();
  }
}
