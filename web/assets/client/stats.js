/**
 * Pure functions that summarize an RTCStatsReport. Rates are computed from the difference between two reports.
 * @module
 */
import { OTHER_CODEC } from './problem.js';

/** Milliseconds between 1900 (NTP) and 1970. */
const NTP_OFFSET_MS = 2208988800000;

/**
 * Any entry of an RTCStatsReport; its type decides which fields it has.
 * @typedef {RTCStats & Partial<RTCInboundRtpStreamStats & RTCOutboundRtpStreamStats & RTCIceCandidatePairStats & RTCTransportStats & {
 *   mimeType: string, address: string, port: number, protocol: string, relayProtocol: string, candidateType: string,
 *   localId: string, fractionLost: number, roundTripTime: number, encoderImplementation: string}>} Stat
 * @typedef {{[K in keyof Stat]-?: Stat[K] extends number | undefined ? K : never}[keyof Stat]} Counter
 * @typedef {ReadonlyMap<string, Stat>} Report
 * @typedef {Flow<ReturnType<typeof sentTrack>>} SentFlow
 */

/**
 * @template [Track=ReturnType<typeof receivedTrack>]
 * @typedef {object} Flow statistics for one direction; null means unknown
 * @property {number} at the report's timestamp, in milliseconds
 * @property {Track | null} video
 * @property {Track | null} audio
 * @property {number | null} rttMs
 * @property {string | null} transport such as "UDP, direct"
 * @property {string | null} remote address of the gateway
 * @property {number | null} availableBitrate estimate for sending, bit/s
 */

/** @param {Report} report @returns {Stat[]} */
const entriesOf = (report) => [...report.values()];

/** @param {Stat} now @param {Stat | undefined} previous @param {Counter} key @returns {number} growth, never negative */
const delta = (now, previous, key) => Math.max(0, (now?.[key] ?? 0) - (previous?.[key] ?? 0));

/** @param {Stat} stat */
const kindOf = (stat) => (stat.kind === 'audio' ? 'audio' : 'video');

/** @param {Stat} stat @returns {number} 0 unless the layer is being sent */
const width = (stat) => (stat.framesPerSecond ? stat.frameWidth ?? 0 : 0);

/** @param {number} part @param {number} whole @returns {number | null} */
const ratio = (part, whole) => (whole > 0 ? part / whole : null);

/** @param {Stat} stat @param {Stat[]} list @returns {string | null} "H264" */
function codecOf(stat, list) {
  return list.find((other) => other.id === stat.codecId)?.mimeType?.split('/')[1] ?? null;
}

/** @param {Stat[]} list @returns {Stat | undefined} the candidate pair in use */
function selectedPair(list) {
  const transport = list.find((s) => s.type === 'transport' && s.selectedCandidatePairId);
  const named = transport && list.find((s) => s.id === transport.selectedCandidatePairId);
  return named ?? list.find((s) => s.type === 'candidate-pair' && s.nominated && s.state === 'succeeded');
}

/** @param {Stat[]} list */
function pathStats(list) {
  const pair = selectedPair(list);
  const local = pair && list.find((s) => s.id === pair.localCandidateId);
  const remote = pair && list.find((s) => s.id === pair.remoteCandidateId);
  const protocol = (local?.relayProtocol ?? local?.protocol ?? '').toUpperCase();
  return {
    rttMs: pair?.currentRoundTripTime === undefined ? null : pair.currentRoundTripTime * 1000,
    transport: local ? `${protocol}, ${local.candidateType === 'relay' ? 'relayed' : 'direct'}` : null,
    remote: remote?.address ? `${remote.address}:${remote.port}` : null,
    availableBitrate: pair?.availableOutgoingBitrate ?? null,
  };
}

/** @param {Stat} now @param {Stat | undefined} previous @param {Counter} key @returns {number | null} bit/s */
function bitrate(now, previous, key) {
  const seconds = previous ? (now.timestamp - previous.timestamp) / 1000 : 0;
  return seconds > 0 ? (8 * delta(now, previous, key)) / seconds : null;
}

/**
 * Estimates the delay behind live. The playout timestamp needs synchronised clocks, so it is used only if plausible.
 * The fallback is the receiver's share: half a round trip plus the jitter buffer.
 * @param {Stat} stat inbound-rtp
 * @param {number | null} bufferMs
 * @param {number | null} rttMs
 * @param {number} now milliseconds since 1970
 * @returns {number | null}
 */
export function delayBehindLive(stat, bufferMs, rttMs, now) {
  const playing = stat.estimatedPlayoutTimestamp ?? 0;
  if (playing > 0) {
    const behind = now - (playing > NTP_OFFSET_MS ? playing - NTP_OFFSET_MS : playing);
    if (behind > (bufferMs ?? 0) && behind < 10000) return behind;
  }
  return bufferMs === null ? null : bufferMs + (rttMs ?? 0) / 2;
}

/**
 * @param {Report} report
 * @param {Report | null} before an earlier one of the same connection
 * @param {number} [now] milliseconds since 1970
 * @returns {Flow}
 */
export function received(report, before, now = Date.now()) {
  const list = entriesOf(report);
  const pathInfo = pathStats(list);
  /** @type {Flow} */
  const flow = { at: 0, video: null, audio: null, ...pathInfo };
  for (const stat of list.filter((s) => s.type === 'inbound-rtp')) {
    flow.at = stat.timestamp;
    flow[kindOf(stat)] = receivedTrack(stat, before?.get(stat.id), list, pathInfo.rttMs, now);
  }
  return flow;
}

/** Returns the part of received() that shows whether media arrives. A bundled player contains no more. @param {Report} report */
export function receivedCounts(report) {
  const list = entriesOf(report);
  const [video, audio] = ['video', 'audio'].map((kind) => {
    const stat = list.findLast((s) => s.type === 'inbound-rtp' && kindOf(s) === kind);
    return stat ? trackCounts(stat, list) : null;
  });
  return { video, audio };
}

/** @param {Stat} stat inbound-rtp @param {Stat[]} list */
function trackCounts(stat, list) {
  return {
    codec: codecOf(stat, list),
    packets: stat.packetsReceived ?? 0,
    framesReceived: stat.framesReceived ?? 0,
    framesDecoded: stat.framesDecoded ?? 0,
    keyframeRequests: (stat.pliCount ?? 0) + (stat.firCount ?? 0),
  };
}

/** @param {Stat} stat inbound-rtp @param {Stat | undefined} old @param {Stat[]} list @param {number | null} rttMs @param {number} now */
function receivedTrack(stat, old, list, rttMs, now) {
  const emitted = delta(stat, old, 'jitterBufferEmittedCount');
  const buffer = ratio(delta(stat, old, 'jitterBufferDelay') * 1000, emitted);
  const lost = delta(stat, old, 'packetsLost');
  return {
    ...trackCounts(stat, list),
    bitrate: bitrate(stat, old, 'bytesReceived'),
    lost: stat.packetsLost ?? 0,
    loss: ratio(lost, lost + delta(stat, old, 'packetsReceived')),
    jitterMs: stat.jitter === undefined ? null : stat.jitter * 1000,
    bufferMs: buffer,
    delayMs: delayBehindLive(stat, buffer, rttMs, now),
    width: stat.frameWidth ?? null,
    height: stat.frameHeight ?? null,
    fps: stat.framesPerSecond ?? null,
    framesDropped: stat.framesDropped ?? 0,
    keyframes: stat.keyFramesDecoded ?? 0,
    nacks: stat.nackCount ?? 0,
    repaired: stat.retransmittedPacketsReceived ?? null,
    redundancy: bitrate(stat, old, 'fecBytesReceived'),
    freezes: stat.freezeCount ?? 0,
    frozenMs: (stat.totalFreezesDuration ?? 0) * 1000,
    decodeMs: ratio(delta(stat, old, 'totalDecodeTime') * 1000, delta(stat, old, 'framesDecoded')),
    concealed: ratio(delta(stat, old, 'concealedSamples'), delta(stat, old, 'totalSamplesReceived')),
  };
}

/**
 * @param {Report} report
 * @param {Report | null} before
 * @returns {SentFlow}
 */
export function sent(report, before) {
  const list = entriesOf(report);
  /** @type {SentFlow} */
  const flow = { at: 0, video: null, audio: null, ...pathStats(list) };
  // Sort the largest active layer last, so that its values win. Only the bitrate is summed over all layers.
  const outbound = list.filter((s) => s.type === 'outbound-rtp').sort((a, b) => width(a) - width(b));
  for (const stat of outbound) {
    const layers = outbound.filter((s) => s.kind === stat.kind);
    const remoteInbound = list.find((s) => s.type === 'remote-inbound-rtp' && s.localId === stat.id);
    flow.at = stat.timestamp;
    flow[kindOf(stat)] = sentTrack(stat, layers, remoteInbound, list, before);
    if (remoteInbound?.roundTripTime !== undefined) flow.rttMs = remoteInbound.roundTripTime * 1000;
  }
  return flow;
}

/** @param {Stat} stat outbound-rtp @param {Stat[]} layers @param {Stat | undefined} remoteInbound remote-inbound-rtp @param {Stat[]} list @param {Report | null} before */
function sentTrack(stat, layers, remoteInbound, list, before) {
  const rates = layers.map((s) => bitrate(s, before?.get(s.id), 'bytesSent')).filter((rate) => rate !== null);
  const old = before?.get(stat.id);
  return {
    codec: codecOf(stat, list),
    bitrate: rates.length > 0 ? rates.reduce((sum, rate) => sum + rate) : null,
    layers: layers.filter((s) => s.rid).map((s) => ({ rid: s.rid ?? '', width: s.frameWidth, height: s.frameHeight, active: width(s) > 0 })),
    targetBitrate: stat.targetBitrate ?? null,
    packets: stat.packetsSent ?? 0,
    loss: remoteInbound?.fractionLost ?? null,
    jitterMs: remoteInbound?.jitter === undefined ? null : remoteInbound.jitter * 1000,
    width: stat.frameWidth ?? null,
    height: stat.frameHeight ?? null,
    fps: stat.framesPerSecond ?? null,
    framesEncoded: stat.framesEncoded ?? 0,
    keyframes: stat.keyFramesEncoded ?? 0,
    keyframeRequests: (stat.pliCount ?? 0) + (stat.firCount ?? 0),
    nacks: stat.nackCount ?? 0,
    repaired: stat.retransmittedPacketsSent ?? null,
    limited: stat.qualityLimitationReason ?? null,
    encoder: stat.encoderImplementation ?? null,
    encodeMs: ratio(delta(stat, old, 'totalEncodeTime') * 1000, delta(stat, old, 'framesEncoded')),
  };
}

export const SOUND_ONLY = { title: 'Sound only.', detail: 'The publisher sends no video at the moment.', next: '' };

/** @typedef {ReturnType<typeof trackCounts>} TrackCounts */

/**
 * Counts the polls in which the decoder has failed, since it last worked. It fails if it decodes none of the new
 * frames, or few while it keeps requesting keyframes. Loss is no failure: a browser counts only frames that have all
 * their references.
 * @param {number} count the previous result @param {TrackCounts} now @param {TrackCounts} before at the previous poll
 */
export function countDecoderFailures(count, now, before) {
  const arrived = now.framesReceived - before.framesReceived;
  const decoded = now.framesDecoded - before.framesDecoded;
  if (decoded === 0) return count + Number(arrived > 0);
  return 2 * decoded < arrived && now.keyframeRequests - before.keyframeRequests > 1 ? count + 1 : 0;
}

/** @param {string | null} codec @returns {import('./problem.js').Notice} */
export const noticeForUndecodedVideo = (codec) => ({
  title: 'Video arrives, but this browser cannot decode it.',
  detail: `The ${codec ?? 'video'} stream is damaged or encrypted, or its profile is not supported here.`,
  next: codec === 'H264' ? 'Try another browser, or ask the publisher for the Baseline profile.' : OTHER_CODEC,
});

/**
 * Explains missing video from the receiver's statistics.
 * @param {ReturnType<typeof receivedCounts>} flow
 * @param {string[]} rejected kinds that the answer rejected
 * @returns {import('./problem.js').Notice}
 */
export function noticeForMissingVideo(flow, rejected) {
  const video = flow.video;
  if (rejected.includes('video')) {
    return {
      title: 'This browser cannot play the video of this stream.',
      detail: 'It has no decoder for the codec of the publisher.',
      next: OTHER_CODEC,
    };
  }
  if (video && video.packets > 0) {
    if (video.framesDecoded > 0) {
      return { title: 'The picture is about to appear.', detail: 'Frames are decoded but not shown yet.', next: 'If it stays dark, tap the picture.' };
    }
    // A browser counts frames only from a keyframe on. Without one, only the gateway knows if the publisher is to blame.
    if (video.framesReceived > 0) return noticeForUndecodedVideo(video.codec);
    return { title: 'Waiting for a keyframe.', detail: 'Video arrives, but playback can only start at a complete keyframe.', next: 'Playback starts automatically.' };
  }
  if (flow.audio && flow.audio.packets > 0) return SOUND_ONLY;
  return {
    title: 'Connected, but nothing arrives yet.',
    detail: 'The publisher is silent, or has just left.',
    next: 'Playback starts automatically.',
  };
}
