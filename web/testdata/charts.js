/**
 * Unit tests for time ranges and chart shapes. unit.js runs them.
 * @module
 */
import { withoutUncounted } from '../assets/admin/report.js';
import { pathsOf } from '../assets/admin/chart.js';
import { STEPS, inputTime, intervalsOf, lastRange, lastRun, stepFor, timeTicks, valueTicks } from '../assets/admin/timerange.js';

/** @param {(name: string, got: unknown, want: unknown) => void} equal */
export function charts(equal) {
  const { minute, hour, day } = STEPS;
  equal('steps', [hour, 8 * hour, 8 * hour + minute, 20 * day, 30 * day].map(stepFor), ['minute', 'minute', 'hour', 'hour', 'day']);
  equal('a preset begins with a whole interval', lastRange(day, 2 * day + 90 * minute).from, day + hour);
  equal('intervals include partial ones', intervalsOf({ from: 15, to: 31 }, 10), [10, 20, 30]);
  equal('the last run', [[0, 10, 30, 40], [0, 10], [0, 20], []].map((starts) => lastRun(starts, 10)), [[30, 40], [0, 10], [20], []]);
  equal('value ticks', [valueTicks(0, 1), valueTicks(3, 1), valueTicks(41, 1), valueTicks(0.004, 0.01)], [[0, 1], [0, 1, 2, 3], [0, 20, 40, 60], [0, 0.01]]);

  /** @param {string} from @param {string} to local times @param {number} most */
  const ticks = (from, to, most) => timeTicks({ from: Date.parse(from), to: Date.parse(to) }, most).map(({ time }) => inputTime(time).slice(5));
  equal('ticks across midnight', ticks('2026-01-09T22:50', '2026-01-10T01:10', 3), ['01-09T23:00', '01-10T00:00', '01-10T01:00']);
  equal('ticks stay at midnight when summer time begins', ticks('2026-03-01T00:00', '2026-04-10T00:00', 4).map((t) => t.slice(6)), Array(5).fill('00:00'));

  /** @param {number[]} peaks by minute @param {number} now */
  const audience = (peaks, now) => withoutUncounted(peaks.map((peak, i) => ({
    start: i * minute, item: /** @type {import('../types/analytics.js').Metrics} */ ({ peak_viewers: peak }),
  })), now).map(({ item }) => item?.peak_viewers ?? null);
  equal('uncounted minutes are gaps', audience([9, 4, 0], 2 * minute + 5000), [9, null, null]);
  equal('a counted decline is shown', audience([9, 4, 0], 2 * minute + 30000), [9, 4, null]);
  equal('new viewers are shown at once', audience([0, 0, 2], 2 * minute + 5000), [0, 0, 2]);

  equal('a gap breaks the area, and a lone value is a dot', pathsOf('area', [[0, 9], [1, 9], null, [3, 9]], 9, 1),
    { area: 'M0,9L0,9L1,9V9zM3,9L3,9V9z', line: 'M0,9L1,9M3,9', dots: 'M3,9h0' });
  equal('zero has no bar, and a small value has a visible one', pathsOf('bars', [[5, 9], [15, 8.99]], 9, 10), { bars: 'M11.5,9V8h7V9z' });
}
