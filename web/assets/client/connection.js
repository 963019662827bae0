/**
 * A connection to the gateway that reconnects. It opens and monitors a session, retries after a loss, waits for a
 * publisher, and stops on a permanent rejection. The subclasses in whip.js and whep.js add the media.
 * @module
 */
import { Backoff } from './backoff.js';
import { reconnectURL, listen } from './sessionevents.js';
import { createPeerConnection } from './peerconnection.js';
import { KICKED, Problem, isTransient, noticeFor, noticeForLoss, noticeForStatus } from './problem.js';
import { mediaAddresses } from './sdp.js';
import { openSession } from './session.js';
import { childOf, sleep } from './signals.js';
import { currentToken } from './token.js';
import { watch } from './watch.js';

const STABLE_MS = 10000; // after this long connected, the backoff is reset
const TAKEOVER_TIMEOUT_MS = 8000; // from the answer until the new session has taken over
const SILENCE_MS = 500; // after this long without a packet, check that the session still exists
const REPLACE_LOST_MS = 20000; // how long to try replacing a lost session in place
const SERVER_CLOSE_DELAY_MS = 300; // after the gateway closes a session; jittered so that drained viewers spread out

/**
 * @typedef {'idle' | 'connecting' | 'connected' | 'interrupted' | 'waiting' | 'retrying' | 'refused' | 'stopped'} State
 *
 * @typedef {object} Change detail of a "state" event
 * @property {State} state
 * @property {import('./problem.js').Notice} [notice] for waiting, retrying and refused
 * @property {number} [retryMs] until the next attempt, for waiting and retrying
 * @property {Problem} [problem] the gateway's response, if it rejected the offer
 */

/**
 * Diagnostics for support and tests, exposed as window.sluice.session. Times are in milliseconds; those in history are
 * performance.now() values.
 * @typedef {object} Diagnostics
 * @property {number} attempts number of connection attempts and completed moves
 * @property {number} t0 performance.now() just before the latest attempt created its RTCPeerConnection
 * @property {number | null} answerMs from t0 to the answer
 * @property {number | null} connectedMs from t0 to ICE and DTLS being up
 * @property {number | null} firstFrameMs from t0 to the first presented frame
 * @property {number} presentedFrames frames presented in this attempt
 * @property {string} state as shown on the page
 * @property {{at: number, ms: number, lost: boolean, missed: number}[]} moves seamless session changes: the time, the
 *     duration since the reconnect event or the loss, whether the old session was lost, and the number of skipped frames
 * @property {(frame: VideoFrameCallbackMetadata, rtpOffset: number) => void} [onFrame] is told of each presented frame, and
 *     of the offset of its timestamp from the publisher's
 * @property {{at: number, state: string, detail: string}[]} history newest last, 200 at most
 */

/** @returns {Diagnostics} */
export function newDiagnostics() {
  return { attempts: 0, t0: 0, answerMs: null, connectedMs: null, firstFrameMs: null, presentedFrames: 0, state: 'idle', history: [], moves: [] };
}

/**
 * Appends an entry to the history.
 * @param {Diagnostics} facts
 * @param {string} state
 * @param {string} [detail]
 */
export function note(facts, state, detail = '') {
  facts.history.push({ at: Math.round(performance.now()), state, detail });
  if (facts.history.length > 200) facts.history.shift();
}

/**
 * One session of a connection.
 * @typedef {object} Leg
 * @property {RTCPeerConnection} pc
 * @property {import('./session.js').Session} session
 * @property {string} url endpoint
 * @property {Promise<import('./watch.js').Cause>} lost
 * @property {Promise<void>} up
 * @property {number} rtpOffset offset of its video timestamps from the publisher's
 * @property {number} missed frames skipped when it took over
 * @property {() => void} close
 */

/**
 * How an attempt ended.
 * @typedef {object} Outcome
 * @property {import('./problem.js').Notice} notice
 * @property {boolean} [refused] retrying would not help
 * @property {boolean} [waiting] there is no publisher yet
 * @property {boolean} [closedByGateway] the gateway closed the session
 * @property {Problem} [problem]
 */

/**
 * Notes a rejection in the history, and decides whether a viewer gives up, waits for a publisher or retries.
 * @param {Diagnostics} facts @param {Problem} problem @param {import('./problem.js').Notice} notice
 * @returns {Outcome}
 */
export function classifyProblem(facts, problem, notice) {
  const { status } = problem;
  note(facts, 'problem', `${status} ${problem.problem}`);
  const waiting = status === 409;
  return { refused: !waiting && !isTransient(problem), waiting, notice, problem };
}

/** Connection fires "state" events with a Change as detail. */
export class Connection extends EventTarget {
  #options;
  #stop = new AbortController();
  #wake = () => {};
  #running = false;
  /** @type {import('./session.js').Session | null} */
  #session = null;
  /** @type {Leg | null} the session that is taking over */
  #next = null;
  /** @type {RTCPeerConnection | null} the current peer connection, even while it is connecting */
  pc = null;
  /** @type {State} */
  state = 'idle';
  /** The cause code that the gateway last reported for the session, or ''. */
  cause = '';
  /** @type {import('../../types/api.js').Status['warning']} why some viewers cannot watch, as the gateway last reported */
  warning;
  /** The current SDP answer, or ''. */
  answer = '';
  /** Whether another session is being opened or is about to take over. */
  replacing = false;
  /** @type {import('./peerconnection.js').Encrypting} an encrypted call sets it before start() */
  encrypting = null;
  facts = newDiagnostics();

  /**
   * @param {object} options
   * @param {string} options.url endpoint
   * @param {'viewer' | 'publisher'} options.role
   * @param {() => string | Promise<string>} options.token called for each attempt
   * @param {(pc: RTCPeerConnection, first: boolean) => void} options.prepare adds the transceivers; if first is false, the
   *     media must not be shown before takeOver
   * @param {() => RTCIceServer[]} [options.iceServers] servers known before the answer; called for each attempt
   * @param {(sdp: string) => string} options.offered modifies the offer
   */
  constructor(options) {
    super();
    this.#options = options;
  }

  /** Connects and stays connected until stop(). If already running, it skips the current backoff delay. */
  start() {
    if (this.#running) {
      this.#wake();
      return;
    }
    this.#running = true;
    const stop = new AbortController();
    this.#stop = stop;
    this.#run(stop.signal).finally(() => { if (this.#stop === stop) this.#running = false; });
  }

  /** Whether the latest session was admitted only because the room is public. */
  get anonymous() {
    return this.#session?.anonymous ?? false;
  }

  /** Whether the room had HLS when the latest session began. */
  get offersHLS() {
    return this.#session?.offersHLS ?? false;
  }

  /** Whether another session is about to take over. */
  get moving() {
    return this.#next !== null;
  }

  /** Whether packets should be arriving. Subclasses that can pause their media override it. */
  get expectsMedia() {
    return true;
  }

  /** Sets the endpoint of later sessions, and keeps the current one. @param {string} url */
  setEndpoint(url) {
    this.#options.url = url;
  }

  /** Ends the session and connects to another endpoint. @param {string} url */
  switchTo(url) {
    this.stop();
    this.#options.url = url;
    this.start();
  }

  /** @param {string} id a public session id @returns {boolean} whether it is this connection's current session */
  hasSession(id) {
    return this.#session?.url.includes(`/s/${id}`) ?? false;
  }

  /**
   * Fetches the session's status and returns the gateway's diagnosis.
   * @returns {Promise<import('./problem.js').Notice | null>} null if there is no problem or no status
   */
  async diagnose() {
    const session = this.#session;
    const status = await session?.status();
    if (session !== this.#session) return null;
    this.cause = typeof status?.cause === 'string' ? status.cause : '';
    this.warning = status?.warning;
    return noticeForStatus(status);
  }

  /**
   * Passes a renewed token to the open sessions.
   * @param {string} token
   */
  async refresh(token) {
    await Promise.all([this.#session?.refresh(token), this.#next?.session.refresh(token)]);
  }

  /** Only sends the DELETE requests, so that a closing page can send all of them first. Call stop() afterwards. */
  closeSessions() {
    this.#session?.close();
    this.#next?.session.close();
  }

  /** Ends the session and notifies the gateway. It is safe in a pagehide listener. */
  stop() {
    this.closeSessions();
    this.#stop.abort();
    this.pc?.close();
    this.#setState('stopped');
    this.#running = false;
  }

  /** @param {AbortSignal} signal */
  async #run(signal) {
    const lost = new Backoff();
    const idle = new Backoff({ firstMs: 1000, maxMs: 4000, factor: 1.5 });
    let takeovers = 0; // consecutive short sessions that the gateway ended
    while (!signal.aborted) {
      this.#setState('connecting');
      const start = performance.now();
      const outcome = await this.#attempt(signal);
      if (signal.aborted) return;
      const stable = performance.now() - start > STABLE_MS;
      takeovers = outcome.closedByGateway && !stable ? takeovers + 1 : 0;
      const { refused, waiting, notice, problem } = this.review(outcome, takeovers);
      if (refused) {
        this.#running = false; // first, because a listener may call start()
        const wasKicked = problem?.problem === 'token-revoked' && this.cause === 'kicked';
        this.#setState('refused', { notice: wasKicked ? KICKED : notice, problem });
        return;
      }
      if (stable) lost.reset();
      if (!waiting) idle.reset();
      let retryMs = (waiting ? idle : lost).next(problem?.retryAfterMs);
      if (outcome.closedByGateway) retryMs = Math.min(retryMs, SERVER_CLOSE_DELAY_MS * (1 + Math.random()));
      this.#setState(waiting ? 'waiting' : 'retrying', { notice, problem, retryMs });
      await this.#sleep(retryMs, signal);
    }
  }

  /**
   * Runs one attempt, from the offer until the connection is lost. Moves between sessions belong to the same attempt.
   * @param {AbortSignal} signal
   * @returns {Promise<Outcome>}
   */
  async #attempt(signal) {
    const facts = this.facts;
    Object.assign(facts, { answerMs: null, connectedMs: null, firstFrameMs: null, presentedFrames: 0 });
    /** @type {Leg | null} */
    let leg = null;
    try {
      leg = await this.#open(this.#options.url, signal, true);
      for (;;) {
        const { next, cause = 'stopped' } = await this.#monitor(leg, signal);
        if (next) {
          leg.close();
          leg = next;
          continue;
        }
        note(facts, 'lost', cause);
        if (cause === 'ended') leg.session.ended();
        const local = noticeForLoss(cause, mediaAddresses(leg.session.answer));
        // Without a network, the status request would fail.
        const notice = cause === 'network' || cause === 'stopped' ? null : await this.diagnose();
        return { notice: notice ? { ...notice, detail: local.detail } : local, closedByGateway: cause === 'ended' && facts.connectedMs !== null };
      }
    } catch (error) {
      return this.#classify(error);
    } finally {
      leg?.close();
    }
  }

  /**
   * Opens a session.
   * @param {string} url
   * @param {AbortSignal} signal
   * @param {boolean} first false if it replaces another session
   * @returns {Promise<Leg>}
   */
  async #open(url, signal, first) {
    const facts = this.facts;
    const t0 = performance.now();
    const elapsed = () => Math.round(performance.now() - t0);
    if (first) Object.assign(facts, { attempts: facts.attempts + 1, t0 });
    const pc = createPeerConnection({ bundlePolicy: 'max-bundle' }, this.encrypting);
    if (first) {
      this.pc = pc;
      this.answer = '';
    }
    /** @type {import('./session.js').Session | null} */
    let session = null;
    const done = childOf(signal);
    const close = () => {
      done.abort();
      session?.close();
      pc.close();
    };
    try {
      this.#options.prepare(pc, first);
      const offer = await pc.createOffer();
      const sdp = this.#options.offered(offer.sdp ?? '');
      // Send the offer before setting it locally: the gateway is ICE-lite and needs no candidates.
      session = await openSession(url, sdp, { token: await this.#options.token(), signal, encrypting: this.encrypting !== null });
      if (first) {
        this.#session = session;
        facts.answerMs = elapsed();
      }
      if (!signal.aborted) {
        await pc.setLocalDescription({ type: 'offer', sdp });
        this.onAnswer(pc, session);
        await pc.setRemoteDescription({ type: 'answer', sdp: session.answer });
      }
    } catch (error) {
      close();
      throw error;
    }
    // A renewal may have passed while the session was opening, and it would end with the old token.
    if (currentToken(session.token) !== session.token) session.refresh(currentToken(session.token));
    if (first) this.answer = session.answer;
    let markUp = () => {};
    const up = /** @type {Promise<void>} */ (new Promise((resolve) => { markUp = () => resolve(undefined); }));
    const lost = watch(pc, session, {
      signal: done.signal,
      onUp: () => {
        markUp();
        if (this.pc !== pc) return;
        facts.connectedMs ??= elapsed();
        this.#setState('connected');
      },
      relay: () => useServers(pc, session.iceServers.length > 0 ? session.iceServers : this.#options.iceServers?.() ?? []),
      onInterrupted: () => { if (this.pc === pc) this.#setState('interrupted'); },
      onChange: () => note(facts, 'transport', `ice ${pc.iceConnectionState}, connection ${pc.connectionState}`),
    });
    const again = new URL(url);
    again.searchParams.delete('resume'); // it describes the viewer at the time of one move
    return { pc, session, url: again.href, lost, up, rtpOffset: 0, missed: 0, close };
  }

  /**
   * Monitors a session until it is lost or another one has taken over.
   * @param {Leg} leg
   * @param {AbortSignal} signal
   * @returns {Promise<{next?: Leg, cause?: import('./watch.js').Cause}>}
   */
  async #monitor(leg, signal) {
    const done = new AbortController();
    /** @type {Promise<Leg | null> | null} */
    let replacement = null;
    let gone = false;
    let checking = false;
    const endpoint = this.#options.url;
    return new Promise((resolve) => {
      /** @param {{next?: Leg, cause?: import('./watch.js').Cause}} result */
      const finish = (result) => {
        done.abort();
        resolve(result);
      };
      /** @param {string} url @param {boolean} isGone */
      const replace = (url, isGone) => {
        gone ||= isGone;
        replacement ??= this.#replace(leg, url, () => gone, signal).then((next) => {
          replacement = null;
          if (next) finish({ next });
          else if (gone) finish({ cause: signal.aborted ? 'stopped' : 'network' });
          return next;
        });
      };
      const checkAlive = async () => {
        if (checking || gone || done.signal.aborted) return;
        checking = true;
        // The node that responded may be cut off from the one that holds the session.
        const alive = await leg.session.alive() || await isReceiving(leg.pc);
        checking = false;
        if (alive || done.signal.aborted || leg.pc.connectionState === 'new') return;
        note(this.facts, 'gone');
        replace(endpoint === this.#options.url ? leg.url : this.#options.url, true);
      };
      this.onSession(leg.session, done.signal);
      listen(leg.session.events, {
        signal: done.signal,
        onMove: (move) => {
          leg.rtpOffset = Number(move.rtp_offset) || 0;
          note(this.facts, 'move requested');
          replace(reconnectURL(this.#options.url, move.url), false);
        },
        onEvent: (type, data) => this.onEvent(type, data),
        onBroken: checkAlive,
      });
      if (this.#options.role === 'viewer') this.#detectSilence(leg, checkAlive, done.signal);
      leg.lost.then((cause) => {
        if (cause === 'stopped' || !replacement) finish({ cause });
        else gone = true; // a replacement is already being opened
      });
    });
  }

  /**
   * Calls onSilent when packets stop arriving, and again at growing intervals while the silence lasts.
   * @param {Leg} leg @param {() => void} onSilent @param {AbortSignal} signal
   */
  async #detectSilence(leg, onSilent, signal) {
    await leg.up;
    let packets = -1;
    let timeout = SILENCE_MS;
    let lastPacketAt = performance.now();
    while (!signal.aborted) {
      await sleep(SILENCE_MS / 2);
      if (signal.aborted || document.hidden || !this.expectsMedia) continue;
      const now = await countPackets(leg.pc, 'inbound-rtp');
      if (now !== packets) {
        packets = now;
        timeout = SILENCE_MS;
        lastPacketAt = performance.now();
      } else if (performance.now() - lastPacketAt >= timeout) {
        timeout = Math.min(2 * timeout + SILENCE_MS, 15000);
        onSilent();
      }
    }
  }

  /**
   * Opens a replacement session and switches to it, retrying until that succeeds.
   * @param {Leg} leg the old session, which continues meanwhile unless it is gone
   * @param {string} url
   * @param {() => boolean} gone
   * @param {AbortSignal} signal
   * @returns {Promise<Leg | null>} null if it gave up
   */
  async #replace(leg, url, gone, signal) {
    const start = performance.now();
    const backoff = new Backoff({ firstMs: 300, maxMs: 10000 });
    let stopped = false;
    leg.lost.then((cause) => { stopped = cause === 'stopped'; });
    while (!signal.aborted && !stopped && !(gone() && performance.now() - start > REPLACE_LOST_MS)) {
      const limit = childOf(signal);
      const stop = () => limit.abort();
      /** @type {Leg | null} */
      let next = null;
      this.replacing = true;
      try {
        next = await this.#open(url, signal, false); // not subject to TAKEOVER_TIMEOUT_MS: the request has its own timeout
        setTimeout(stop, TAKEOVER_TIMEOUT_MS);
        this.#next = next;
        next.lost.then(stop);
        await this.takeOver(leg, next, { gone, signal: limit.signal });
        this.facts.moves.push({ at: Math.round(performance.now()), ms: Math.round(performance.now() - start), lost: gone(), missed: next.missed });
        this.#adopt(next);
        return next;
      } catch (error) {
        note(this.facts, 'not moved', error instanceof Error ? error.message : String(error));
        next?.close();
        // After a permanent rejection with the old session gone, the next attempt reports the problem.
        if (gone() && error instanceof Problem && [400, 401, 403, 404, 410, 422].includes(error.status)) return null;
      } finally {
        this.#next = null;
        this.replacing = false;
        stop();
      }
      url = this.#options.url;
      await this.#sleep(backoff.next(), signal);
    }
    return null;
  }

  /** @param {Leg} next */
  #adopt(next) {
    this.facts.attempts++;
    this.pc = next.pc;
    this.#session = next.session;
    this.answer = next.session.answer;
    if (this.state !== 'connected') this.#setState('connected');
  }

  /**
   * Waits until the new session can replace the old one. Subclasses extend it to switch their media. It throws if the
   * signal is or becomes aborted, which is the only way out if the session never connects.
   * @param {Leg} _old
   * @param {Leg} next
   * @param {{gone: () => boolean, signal: AbortSignal}} options
   */
  async takeOver(_old, next, { signal }) {
    await new Promise((resolve, reject) => {
      const giveUp = () => reject(new Error('the new session did not come up'));
      signal.addEventListener('abort', giveUp);
      if (signal.aborted) giveUp();
      next.up.then(resolve);
    });
  }

  /**
   * Hook for subclasses, called before the answer of any session is applied. It may modify that answer.
   * @param {RTCPeerConnection} _pc @param {import('./session.js').Session} _session
   */
  onAnswer(_pc, _session) {}

  /**
   * Hook for subclasses, called when a session becomes current.
   * @param {import('./session.js').Session} _session @param {AbortSignal} _signal aborts when it is no longer current
   */
  onSession(_session, _signal) {}

  /**
   * Hook for subclasses, called for each event of the current session.
   * @param {string} _type @param {object} _data
   */
  onEvent(_type, _data) {}

  /**
   * Hook for subclasses, called when an attempt has ended.
   * @param {Outcome} outcome as it applies to a viewer
   * @param {number} _takeovers consecutive short sessions that the gateway ended
   * @returns {Outcome} the one to act on
   */
  review(outcome, _takeovers) {
    return outcome;
  }

  /**
   * Decides whether an error means giving up, waiting for a publisher or retrying.
   * @param {unknown} error @returns {Outcome}
   */
  #classify(error) {
    if (error instanceof Problem) return classifyProblem(this.facts, error, noticeFor(error));
    const detail = error instanceof Error ? error.message : String(error);
    note(this.facts, 'error', detail);
    return {
      refused: true,
      notice: { title: 'This browser could not set up the connection.', detail, next: 'Update the browser or try another one.' },
    };
  }

  /** @param {State} state @param {Partial<Change>} [more] */
  #setState(state, more = {}) {
    this.state = state;
    note(this.facts, state, more.notice?.title);
    this.dispatchEvent(new CustomEvent('state', { detail: { state, ...more } }));
  }

  /** @param {number} ms @param {AbortSignal} signal */
  async #sleep(ms, signal) {
    const wait = childOf(signal);
    this.#wake = () => wait.abort();
    window.addEventListener('online', this.#wake, { signal: wait.signal });
    await sleep(ms, wait.signal);
    wait.abort();
  }
}

/**
 * Configures ICE servers for the next candidate gathering.
 * @param {RTCPeerConnection} pc @param {RTCIceServer[]} servers
 * @returns {boolean} false if there are no usable servers
 */
function useServers(pc, servers) {
  for (const iceServers of [servers, servers.flatMap(withoutTransports)]) {
    if (iceServers.length === 0) return false;
    try {
      pc.setConfiguration({ ...pc.getConfiguration(), iceServers });
      return true;
    } catch (error) {
      console.warn('sluice: TURN is not available', error);
    }
  }
  return false;
}

/**
 * Some builds of WebKit refuse a URL with a query. This keeps those whose transport is the default (RFC 7065 section 3).
 * @param {RTCIceServer} server @returns {RTCIceServer[]}
 */
function withoutTransports(server) {
  const urls = [server.urls].flat().filter((url) => !/^turn:.*=tcp$/.test(url)).map((url) => url.split('?')[0]);
  return urls.length > 0 ? [{ ...server, urls }] : [];
}

/**
 * Reports whether any packet, including RTCP, arrives within SILENCE_MS.
 * @param {RTCPeerConnection} pc
 * @returns {Promise<boolean>}
 */
async function isReceiving(pc) {
  const before = await countPackets(pc, 'transport');
  await sleep(SILENCE_MS);
  return await countPackets(pc, 'transport') !== before;
}

/** Sums the received packets over the statistics of one type. @param {RTCPeerConnection} pc @param {RTCStatsType} type */
async function countPackets(pc, type) {
  const report = await pc.getStats().catch(() => new Map());
  return [...report.values()].reduce((sum, stat) => sum + (stat.type === type ? stat.packetsReceived ?? 0 : 0), 0);
}
