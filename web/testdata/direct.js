/**
 * Unit tests for direct calls. unit.js runs them.
 * @module
 */
import { Direct } from '../assets/client/direct/direct.js';
import { Health, OFF, allows, bestOf, conditionsOf, isPlainOffer, stunServers } from '../assets/client/direct/rules.js';

/** @param {(name: string, got: unknown, want: unknown) => void} equal */
export function directRules(equal) {
  const peers = [{ participant: 'a', subscribe: true, publications: ['ann'] }, { participant: 'b', subscribe: false, publications: ['bob'] }];
  const plan = { ...OFF, mode: /** @type {const} */ ('direct'), peers };
  const routes = [['bob', 'b', 'a'], ['ann', 'a', 'b'], ['ann', 'b', 'a'], ['bob', 'b', 'c'], ['obs', '', 'a'], ['ann', 'a', 'a']];
  equal('only a publisher sends, and only to a subscriber', routes.map(([name, from, to]) => allows(plan, name, from, to)), [true, false, false, false, false, false]);
  equal('nothing is direct in the mode gateway', allows({ ...OFF, peers }, 'bob', 'b', 'a'), false);

  const offers = [['audio', 'video'], ['video'], ['video', 'video'], ['audio', 'application']];
  equal('an offer has one track of each kind', offers.map((kinds) => isPlainOffer(`v=0\r\n${kinds.map((kind) => `m=${kind} 9\r\n`).join('')}`)), [true, true, false, false]);

  equal('STUN servers', stunServers([{ urls: ['turn:[::1]:3478?transport=udp', 'turn:x:1?transport=tcp', 'turns:x:443'], username: 'u' }, { urls: 'stun:y' }]),
    [{ urls: 'stun:[::1]:3478' }, { urls: 'stun:y' }]);

  /**
   * Returns the first failure and its time, with a sample at each step.
   * @param {(at: number) => Partial<import('../assets/client/direct/rules.js').Counters>} at counters other than those of a healthy stream
   */
  const failure = (at, { screen = false, video = true, step = 250 } = {}) => {
    const health = new Health(screen);
    for (let now = 0; now <= 10000; now += step) {
      const cause = health.check({ audio: now + 1, video: now + 1, received: now, lost: 0, ...at(now) }, { audio: true, video }, now);
      if (cause) return [cause, now];
    }
    return null;
  };
  equal('a healthy stream', failure((now) => ({ lost: now / 10 })), null);
  equal('audio stops', failure(() => ({ audio: 1 })), ['stalled', 1000]);
  equal('video stops', failure(() => ({ video: 1 })), ['stalled', 1500]);
  equal('a screen stops', failure(() => ({ video: 1 }), { screen: true }), ['stalled', 5000]);
  equal('the camera is off', failure(() => ({ video: 1 }), { video: false }), null);
  equal('late samples', failure(() => ({ audio: 1 }), { step: 2000 }), ['stalled', 6000]);
  equal('heavy loss', failure((now) => ({ lost: now / 4 })), ['loss', 4000]);

  const flow = { bitrate: 400, estimate: 500, rtt: 10, loss: 0 };
  equal('a shared uplink', conditionsOf([flow, { ...flow, rtt: 30, loss: 0.1 }]), { uplink: 800, rtt_ms: 30, loss: 0.1 });
  equal('estimates do not add up', conditionsOf([{ ...flow, estimate: 3000 }, { ...flow, estimate: 2000 }]).uplink, 3000);
  equal('the known uplink holds until an estimate is used up', [2000, 500, 0].map((estimate) => conditionsOf([{ ...flow, estimate }], 3000).uplink), [3000, 500, 400]);
  equal('a short disturbance', bestOf([{ uplink: 9, rtt_ms: 1, loss: 0 }, { uplink: 1, rtt_ms: 900, loss: 1 }]), { uplink: 9, rtt_ms: 1, loss: 0 });
}

/**
 * The room's setting is turned off while a report is on its way, and may be on again before the refusal arrives.
 * @param {(name: string, got: unknown, want: unknown) => void} equal
 */
export async function refusedReport(equal) {
  /** @template T @param {unknown} value @returns {T} */
  const fake = (value) => /** @type {T} */ (value);
  const original = window.fetch;
  for (const isOnAgain of [false, true]) {
    const call = Object.assign(new EventTarget(), { room: { publications: [], participants: [] }, participantURL: String });
    const direct = new Direct(fake(call), fake({ events: location.href, token: '' }));
    const turnOn = () => call.dispatchEvent(new CustomEvent('event', {
      detail: { type: 'direct.changed', data: { ...OFF, mode: 'direct', reason: null, report_interval_ms: 60000 } },
    }));
    window.fetch = () => Promise.resolve(new Response(null, { status: 404 }));
    turnOn();
    if (isOnAgain) turnOn();
    await new Promise((resolve) => { setTimeout(resolve); });
    equal(`the mode after a refused report, ${isOnAgain ? 'with' : 'without'} a newer plan`, direct.plan.mode, isOnAgain ? 'direct' : 'gateway');
    direct.stop();
  }
  window.fetch = original;
}
