/**
 * Reads a session's event stream, whose most important event is the request to reconnect. The URL comes from the
 * session's Link header; a gateway without one sends no events.
 * @module
 */
import { StreamParser, isMultiplexed } from './roomevents.js';
import { childOf, sleep } from './signals.js';

const RETRY_MS = 1000;
const REJECTED_RETRY_MS = 5000;
const TURN_MS = 2000;
const ROUND_MS = 8000; // with many sessions, turns are shorter, so that each gets its events within about this time
const MAX_PAGES = 3; // that keep a stream open, of the six connections that a browser allows per host
const DRAIN_MS = 100; // for the buffered events to arrive
const PAGE_ID = Math.random();

// Over HTTP/1.1, the page's sessions take turns on a single stream. The gateway buffers unread events.
/** @type {(() => void)[]} */
const queue = [];
let streamInUse = false;

async function takeTurn() {
  if (streamInUse) await new Promise((resolve) => { queue.push(() => resolve(undefined)); });
  streamInUse = true;
}

function endTurn() {
  const next = queue.shift();
  if (next) next();
  else streamInUse = false;
}

/**
 * Tells the browser's other pages that this one has opened a stream, and calls back once MAX_PAGES of them have opened a
 * newer one. Web Locks would be simpler, but pages on plain HTTP lack them.
 * @param {string} url @param {() => void} onDisplaced
 * @returns {BroadcastChannel | null} to be closed with the stream
 */
function announceStream(url, onDisplaced) {
  try {
    const channel = new BroadcastChannel(`sluice events ${new URL(url).origin}`);
    const newer = new Set();
    channel.addEventListener('message', ({ data }) => {
      newer.add(data);
      if (newer.size >= MAX_PAGES) onDisplaced();
    });
    channel.postMessage(PAGE_ID);
    return channel;
  } catch {
    return null; // a browser may deny it to a frame
  }
}

/**
 * @typedef {object} Move
 * @property {string} [url] the new endpoint; by default the original one
 * @property {number} [rtp_offset] offset of the video timestamps from the publisher's
 */

/**
 * Returns the URL to reconnect to. It is always the page's own endpoint, which reaches every node. Only the query of
 * the given URL is used, because it may hold a ticket, and only if that URL names the same room. A forged event
 * therefore cannot redirect the page or its media. The parameter `moved`, which only tells analytics that the session
 * continues, is kept in any case: the URL may name a publication that the page leaves to the gateway.
 * @param {string} endpoint
 * @param {unknown} given
 * @returns {string}
 */
export function reconnectURL(endpoint, given) {
  if (typeof given !== 'string' || !URL.canParse(given, endpoint)) return endpoint;
  const [own, other] = [new URL(endpoint), new URL(given, endpoint)];
  /** @param {URL} url */
  const path = (url) => /\/(whip|whep)\/.*$/.exec(url.pathname)?.[0];
  if (!/^https?:$/.test(other.protocol) || other.username) return endpoint;
  for (const [name, value] of other.searchParams) {
    if (name === 'moved' || path(own) === path(other)) own.searchParams.set(name, value);
  }
  return own.href;
}

/**
 * Reads events until the signal aborts.
 * @param {string} url '' for none
 * @param {object} options
 * @param {AbortSignal} options.signal
 * @param {(move: Move) => void} options.onMove
 * @param {(type: string, data: object) => void} options.onEvent called for all other events
 * @param {() => void} options.onBroken called when the stream breaks; the gateway or the session may be gone
 */
export async function listen(url, { signal, onMove, onEvent, onBroken }) {
  let id = '';
  while (url && !signal.aborted) {
    const shared = !isMultiplexed() || new URL(url).origin !== window.origin; // another origin's protocol is unknown
    if (shared) await takeTurn();
    const turn = childOf(signal);
    const stop = () => turn.abort();
    /** @param {number} ms */
    const yieldAfter = (ms) => (shared ? setInterval(() => { if (queue.length > 0) stop(); }, ms) : 0);
    let timer = yieldAfter(TURN_MS);
    let status = 0;
    let channel = null;
    let displaced = false;
    const onDisplaced = () => {
      displaced = true;
      setTimeout(stop, DRAIN_MS);
    };
    try {
      const response = await fetch(url, {
        headers: { Accept: 'text/event-stream', ...(id ? { 'Last-Event-ID': id } : {}) },
        signal: turn.signal, cache: 'no-store', credentials: 'omit', referrerPolicy: 'no-referrer',
      });
      status = response.status;
      // A short turn counts from the response, which a slow link or a busy page may need longer to get.
      clearInterval(timer);
      timer = yieldAfter(Math.min(TURN_MS, ROUND_MS / (queue.length + 1)));
      if (response.ok && response.body) {
        if (shared) channel = announceStream(url, onDisplaced);
        const parser = Object.assign(new StreamParser(), { id });
        const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
        for (let part = await reader.read(); !part.done; part = await reader.read()) {
          for (const event of parser.feed(part.value)) {
            if (event.event === 'reconnect') onMove(parseObject(event.data));
            else onEvent(event.event, parseObject(event.data));
          }
          id = parser.id;
        }
      }
    } catch {
      // The stream broke, or its turn ended.
    } finally {
      clearInterval(timer);
      channel?.close();
      if (displaced) setTimeout(endTurn, TURN_MS); // the other pages have their turn
      else if (shared) endTurn();
    }
    if (signal.aborted) return;
    id ||= '0'; // without an ID, the gateway would skip what it wrote to the request that just ended
    const isBroken = !turn.signal.aborted;
    stop();
    if (isBroken) onBroken();
    // Keep retrying after a 4xx: the node that responded may be cut off from the one that holds the session.
    const refused = status >= 400 && status < 500;
    const retryMs = refused ? REJECTED_RETRY_MS : RETRY_MS;
    await sleep(isBroken ? retryMs : 0);
  }
}

/** @param {string} data @returns {object} */
function parseObject(data) {
  try {
    return JSON.parse(data) ?? {};
  } catch {
    return {};
  }
}
