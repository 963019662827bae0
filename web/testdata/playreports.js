/**
 * Tests for the measurement of freezes, and for the sending of reports. An end-to-end test imports this file in Chromium.
 * @module
 */
import { PlayMeter } from '../assets/client/player/meter.js';
import { Reporter, readVideo } from '../assets/client/player/reports.js';

/** @type {string[]} */
const failures = [];

/** @param {string} name @param {unknown} got @param {unknown} want */
function equal(name, got, want) {
  const [a, b] = [JSON.stringify(got), JSON.stringify(want)];
  if (a !== b) failures.push(`${name}: got ${a}, want ${b}`);
}

/**
 * @param {number} stepMs between readings
 * @param {(number[] | 'excuse')[]} steps progress, and the browser's counters if it has them
 * @returns {number[]} freezes and their duration
 */
function measure(stepMs, ...steps) {
  const meter = new PlayMeter();
  steps.forEach((step, i) => {
    if (step === 'excuse') meter.excuse();
    else meter.add(i * stepMs, { progress: step[0], freezes: step[1], frozenMs: step[2] });
  });
  return [meter.freezes, meter.frozenMs];
}

function testMeter() {
  const start = [[30, 0, 0], [60, 0, 0]];
  equal('short freezes', measure(1000, ...start, [70, 2, 600], [100, 2, 600]), [2, 600]);
  equal('a freeze that lasts', measure(1000, ...start, [60, 0, 0], [60, 0, 0], [60, 0, 0]), [1, 3000]);
  equal('a long freeze counts once', measure(1000, ...start, [60, 0, 0], [60, 0, 0], [70, 1, 2700]), [1, 2700]);
  equal('the browser counts it late', measure(1000, ...start, [60, 0, 0], [60, 0, 0], [60, 0, 0], [61, 0, 0], [90, 1, 4000]), [1, 3000]);
  equal('paused video', measure(1000, ...start, 'excuse', [65, 0, 0], [65, 0, 0], [65, 0, 0], [70, 1, 2500], [100, 1, 2500]), [0, 0]);
  equal('a freeze after a pause', measure(1000, ...start, 'excuse', [65, 0, 0], [70, 1, 1500], [90, 2, 1800]), [1, 300]);
  equal('a pause during a freeze', measure(1000, ...start, [60, 0, 0], [60, 0, 0], 'excuse', [60, 0, 0], [60, 0, 0], [70, 1, 6000]), [1, 2000]);
  equal('without counters', measure(250, [8], [16], [24], [24], [24], [32], [40]), [1, 500]);
  equal('one frame a second', measure(250, ...Array.from({ length: 40 }, (_, i) => [1 + Math.floor(i / 4)])), [0, 0]);

  const meter = new PlayMeter();
  for (const [now, playing] of [[100, false], [200, true], [500, false], [900, true], [1000, true]]) meter.advance(Number(now), Boolean(playing));
  equal('played time', meter.playedMs, 400);
}

async function testReadVideo() {
  /** @param {object} fields */
  const read = (fields) => readVideo(Object.assign(new RTCPeerConnection(), { getStats: async () => new Map([['v', { type: 'inbound-rtp', kind: 'video', ...fields }]]) }));
  equal('no frame yet', await read({ framesDecoded: 0 }), null);
  equal('no counters', await read({ framesDecoded: 5 }), { progress: 5 });
  equal('pauses are freezes', await read({ framesDecoded: 5, freezeCount: 1, totalFreezesDuration: 0.5, pauseCount: 1, totalPausesDuration: 6 }), { progress: 5, freezes: 2, frozenMs: 6500 });
}

/** Checks after which responses a reporter sends its final report. */
async function testResponses() {
  const { fetch } = window;
  /** Its body is ready within the current task. @param {number} status @param {string} text */
  const reply = (status, text) => Object.assign(new Response(null, { status }), { json: async () => JSON.parse(text) });
  /** @type {[string, () => Response, boolean[]][]} */
  const cases = [
    ['accepted', () => reply(200, '{"interval_ms":5000}'), [false, true]],
    ['no sink', () => reply(200, '{"interval_ms":0}'), [false]],
    ['ended session', () => reply(404, 'not found'), [false]],
    ['proxy error', () => reply(502, '<html>'), [false, false]],
    ['no network', () => { throw new TypeError('Failed to fetch'); }, [false, false]],
  ];
  for (const [name, respond, want] of cases) {
    /** @type {boolean[]} */
    const continued = [];
    const first = new Promise((resolve) => {
      window.fetch = async (_, init) => {
        continued.push(JSON.parse(String(init?.body)).continued);
        setTimeout(resolve);
        return respond();
      };
    });
    const reporter = new Reporter({ url: () => '/stats', token: () => '', read: async () => null, standalone: true });
    await first;
    reporter.end();
    reporter.end();
    equal(name, continued, want);
  }
  window.fetch = fetch;
}

/** @returns {Promise<string[]>} the failures */
export async function run() {
  testMeter();
  await testReadVideo();
  await testResponses();
  return failures;
}
