/**
 * Tests for the public player and publisher that need no media. An end-to-end test imports this file in Chromium.
 * @module
 */
import { InfoReader } from '../assets/client/player/info.js';
import { DisplayDelay } from '../assets/client/player/latency.js';
import { placeOver } from '../assets/client/player/takeover.js';
import { Player, Publisher } from '../assets/client/sluice.js';
import { TokenSource, lifetimeOf } from '../assets/client/tokensource.js';

/** @type {string[]} */
const failures = [];

/** @param {string} name @param {unknown} got @param {unknown} want */
function equal(name, got, want) {
  const [a, b] = [JSON.stringify(got), JSON.stringify(want)];
  if (a !== b) failures.push(`${name}: got ${a}, want ${b}`);
}

const jwt = (/** @type {object} */ claims) => `a.${btoa(JSON.stringify(claims))}.c`;
const valid = () => ({ server: location.origin, room: 'garden', video: document.createElement('video'), stream: new MediaStream() });

function invalidOptions() {
  const common = [{ server: undefined }, { server: 'example.org' }, { room: '..' }, { room: undefined }, { token: 1 }, { publication: 1 }];
  for (const { Class, cases } of [{ Class: Player, cases: [{ video: null }, { mode: 'dash' }, { latency: 'low' }] }, { Class: Publisher, cases: [{ stream: null }, { maxBitrate: -1 }] }]) {
    for (const option of /** @type {object[]} */ ([...common, ...cases])) {
      let named;
      try {
        new Class({ ...valid(), ...option }).close();
      } catch (error) {
        named = /^TypeError: sluice: "(\w+)"/.exec(String(error))?.[1];
      }
      equal(`${Class.name} with ${JSON.stringify(option)}`, named, Object.keys(option)[0]);
    }
  }
}

async function states() {
  for (const Class of [Player, Publisher]) {
    const early = new Class(valid());
    early.close();
    const client = new Class({ ...valid(), token: () => Promise.reject(new Error('offline')) });
    const seen = /** @type {string[]} */ ([]);
    await new Promise((resolve) => {
      client.addEventListener('statechange', () => {
        seen.push(`${client.state} ${client.error?.problem ?? ''}`.trim());
        if (client.error) resolve(client.close());
      });
    });
    client.close();
    client.setToken('late');
    equal(`${Class.name} without a token`, seen, ['connecting', 'reconnecting token-unavailable', 'closed']);
    equal(`${Class.name} closed at once`, [early.state, early.diagnostics.facts.attempts], ['closed', 0]);
  }
}

/** A token that is set during an attempt is used, although that attempt fails. */
async function lateToken() {
  const real = window.fetch;
  for (const Class of [Player, Publisher]) {
    const client = new Class(valid());
    const sent = await new Promise((resolve) => {
      client.addEventListener('statechange', () => { if (client.state === 'failed') resolve('nothing'); });
      window.fetch = async (_, init) => {
        const header = new Headers(init?.headers).get('Authorization');
        if (header) resolve(header);
        else client.setToken('late');
        return new Response('', { status: 401 });
      };
    });
    client.close();
    equal(`${Class.name} with a late token`, sent, 'Bearer late');
  }
  window.fetch = real;
}

async function tokens() {
  equal('lifetime by a slow, right and fast clock', [0, 120000, 900000].map((now) => lifetimeOf(jwt({ iat: 100, exp: 160 }), now)), [60000, 40000, 60000]);
  equal('no lifetime', ['', 'key', 'a.b.c', jwt({})].map((token) => lifetimeOf(token)), [0, 0, 0, 0]);
  const real = window.setTimeout;
  let [calls, renew, renewed] = [0, async () => {}, 0];
  Object.assign(window, { setTimeout: (/** @type {typeof renew} */ f, /** @type {number} */ ms) => { if (ms > 1e6 && ms <= 1.8e6) renew = f; } });
  const source = new TokenSource(() => (++calls === 2 ? Promise.reject(new Error('offline')) : jwt({ iat: calls, exp: calls + 3600 })), () => renewed++, () => true);
  const token = await source.get();
  equal('a JWT is reused', [await source.get(), calls], [token, 1]);
  const first = renew;
  await renew();
  equal('a failed renewal is repeated', [renewed, renew !== first], [0, true]);
  await renew();
  equal('renewal', [renewed, calls], [1, 3]);
  source.stop();
  await source.get();
  equal('open sessions get the token of a new one', [renewed, calls], [2, 4]);
  window.setTimeout = real;
}

async function infoAfterFailure() {
  const { fetch } = window;
  for (const [status, want] of [[429, 2], [503, 2], [401, 1]]) {
    const reader = new InfoReader('/', 'garden');
    let requests = 0;
    window.fetch = async (url) => {
      if (String(url).endsWith('/info')) requests++;
      return new Response('{}', { status: requests > 1 ? 200 : status });
    };
    await reader.read('');
    await reader.read('');
    equal(`info requests with status ${status}`, requests, want);
  }
  window.fetch = fetch;
}

function cover() {
  for (const [outer, inner] of [['', 'margin: 9px'], ['display: flex', 'flex: 1'], ['display: grid; position: relative', 'border: 3px solid'], ['', 'position: fixed; right: 0']]) {
    const [parent, video] = [document.createElement('div'), document.createElement('video')];
    parent.style.cssText = outer;
    video.style.cssText = `width: 200px; height: 100px; ${inner}`;
    document.body.appendChild(parent).append(video);
    const boxes = (/** @type {Element[]} */ ...all) => all.map((element) => element.getBoundingClientRect());
    const [want, copy] = [boxes(parent, video, video), document.createElement('video')];
    placeOver(video, copy);
    equal(`cover in "${outer}" over "${inner}"`, boxes(parent, video, copy), want);
    parent.remove();
  }
}

function displayDelay() {
  const delay = new DisplayDelay();
  for (const [receiveTime, presentationTime] of [[0, 900], [2900, 3000], [3091, 3100], [3180, 3200], [undefined, 3300]]) {
    delay.add(/** @type {VideoFrameCallbackMetadata} */ ({ receiveTime, presentationTime, expectedDisplayTime: 0 }));
  }
  equal('the display delay, and that after a freeze', [delay.median(3300), delay.median(6000)], [20, null]);
}

export async function run() {
  invalidOptions();
  await states();
  await lateToken();
  await tokens();
  await infoAfterFailure();
  cover();
  displayDelay();
  return failures;
}
