/**
 * The statistics of /publish, and its clock.
 * @module
 */
/** @import { Publisher } from '../client/publisher/index.js' */
import { bitrateText, msText, percentText, plainText, sizeText } from '../client/format.js';
import { demandText, layerName } from '../client/layers.js';
import { sent } from '../client/stats.js';
import { clockText } from '../shared/recordingformat.js';
import { $, setText, show, writeRows } from '../shared/ui.js';

/** @type {Record<string, string>} */
const LIMITS = { none: 'none', bandwidth: 'network', cpu: 'processor', other: 'other' };

/** @type {{pc: RTCPeerConnection, report: RTCStatsReport} | null} */
let previous = null;

/** @param {Publisher | null} publisher @returns {Promise<import('../client/stats.js').SentFlow | null>} */
export async function measure(publisher) {
  const pc = publisher?.diagnostics.pc;
  if (!pc || pc.connectionState === 'closed') return null;
  const report = await pc.getStats().catch(() => null);
  if (!report) return null;
  const flow = sent(report, previous?.pc === pc ? previous.report : null);
  previous = { pc, report };
  return flow;
}

/** @param {Publisher | null} publisher @param {number} audience @param {number} liveSince 0 while off air */
export async function drawStats(publisher, audience, liveSince) {
  if (document.hidden) return;
  const flow = await measure(publisher);
  const v = flow?.video;
  const a = flow?.audio;
  const demand = publisher?.diagnostics.demand ?? null;
  show($('stats-rows'), flow !== null);
  show($('stats-empty'), flow === null);
  writeRows($('stats-rows'), [
    ['Resolution', sizeText(v)],
    ['Frame rate', v?.fps ? `${Math.round(v.fps)} fps` : '–'],
    ['Video', v ? `${plainText(v.codec)}, ${bitrateText(v.bitrate)}` : '–'],
    ['Layers', plainText(v?.layers.filter((l) => l.active).map(layerName).join(', '))],
    ['Viewers need', demandText(demand?.rid === null && audience > 0 ? null : demand, v?.layers ?? [])], // demand lags behind the audience
    ['Sound', a ? `${plainText(a.codec)}, ${bitrateText(a.bitrate)}` : '–'],
    ['Round trip', msText(flow?.rttMs)],
    ['Loss reported', percentText(v?.loss ?? a?.loss)],
    ['Quality limited by', v ? LIMITS[v.limited ?? ''] ?? '–' : '–'],
    ['Keyframes', v ? `${v.keyframes} (${v.keyframeRequests} requested)` : '–'],
    ['Network estimate', bitrateText(flow?.availableBitrate)],
    ['Transport', plainText(flow?.transport)],
  ]);
  if (liveSince) setText($('clock'), clockText(Date.now() - liveSince));
}
