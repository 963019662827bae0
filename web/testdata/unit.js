/**
 * Unit tests for the pure modules. They need no runner or build: an end-to-end test imports this file in Chromium.
 * @module
 */
/** @import { Announced } from '../assets/client/layers.js' */
/** @import { RoomEvent } from '../assets/client/room/roster.js' */
/** @import { Flow, Report, Stat } from '../assets/client/stats.js' */
import { modelFor } from './model.js';
import { changes } from '../assets/meet/news.js';
import * as ends from '../assets/client/room/notices.js';

/** @template T @typedef {T extends Function ? T : {[K in keyof T]?: Sparse<T[K]>}} Sparse */

/** Marks a fixture that has only the fields that its test needs. @template T @param {Sparse<NoInfer<T>>} fixture @returns {T} */
const partial = (fixture) => /** @type {T} */ (fixture);

/** Returns a value as if it had come over the network, where it may have any shape. @template T @param {unknown} value @returns {T} */
const fromWire = (value) => /** @type {T} */ (value);

/** @param {Partial<Stat>[]} entries @returns {Report} */
const reportOf = (entries) => new Map(entries.map((entry) => [entry.id ?? '', /** @type {Stat} */ (entry)]));

/** @type {string[]} */
const failures = [];
let checks = 0;

/** @param {string} name @param {unknown} got @param {unknown} want */
function equal(name, got, want) {
  checks++;
  const [a, b] = [JSON.stringify(got), JSON.stringify(want)];
  if (a !== b) failures.push(`${name}: got ${a}, want ${b}`);
}

export const count = () => checks;

/** @returns {Promise<string[]>} failures */
export async function run() {
  backoff(await import('../assets/client/backoff.js'));
  sdp(await import('../assets/client/sdp.js'));
  await problem(await import('../assets/client/problem.js'));
  links(await import('../assets/client/session.js'));
  const { bearer } = await import('../assets/client/token.js');
  equal('bearer', [bearer(''), bearer('t')], [{}, { Authorization: 'Bearer t' }]);
  await truncatedAnswer(await import('../assets/client/session.js'));
  await changedGrants(await import('../assets/client/roomevents.js'));
  stats(await import('../assets/client/stats.js'));
  uiHelpers(await import('../assets/shared/ui.js'), await import('../assets/client/options.js'), await import('../assets/client/format.js'));
  layout(await import('../assets/meet/tiles/layout.js'));
  roster(await import('../assets/client/room/roster.js'));
  recordingEvents(await import('../assets/client/room/roster.js'));
  recordingFormat(await import('../assets/shared/recordingformat.js'));
  await recordingList(await import('../assets/shared/adminapi.js'));
  speaker(await import('../assets/client/room/speaker.js'));
  quality(await import('../assets/client/room/quality.js'));
  layers(await import('../assets/client/layers.js'), await import('../assets/client/stats.js'));
  stream(await import('../assets/client/roomevents.js'));
  membership(await import('../assets/client/room/membership.js'));
  moves(await import('../assets/client/sessionevents.js'), await import('../assets/client/player/takeover.js'));
  await canceledTakeover(await import('../assets/client/connection.js'), await import('../assets/client/publisher/whip.js'));
  publisherRetries(await import('../assets/client/publisher/whip.js'), await import('../assets/client/connection.js'), await import('../assets/client/problem.js'));
  fallback(await import('../assets/client/player/playback.js'), await import('../assets/client/player/hlsindex.js'));
  storedTimes(await import('../assets/client/player/hlssegments.js'), await import('../assets/play/times.js'));
  chatLinks(await import('../assets/shared/chat.js'));
  mixInCall(await import('../assets/client/room/roster.js'));
  (await import('./direct.js')).directRules(equal);
  await (await import('./direct.js')).refusedReport(equal);
  (await import('./charts.js')).charts(equal);
  choice(await import('../assets/meet/choice.js'));
  callNotices(await import('../assets/meet/notices.js'), await import('../assets/client/problem.js'));
  views(await import('../assets/meet/view.js'), await import('../assets/meet/tiles/tiles.js'), await import('../assets/client/room/roster.js'));
  return failures;
}

/**
 * Checks that a network change during the answer counts as a lost network and leaves no session behind.
 * @param {typeof import('../assets/client/session.js')} session
 */
async function truncatedAnswer({ openSession }) {
  const { fetch } = window;
  /** @type {string[]} */
  const requests = [];
  window.fetch = async (url, { method } = {}) => {
    requests.push(`${method} ${new URL(String(url), 'http://node').pathname}`);
    const body = new ReadableStream({ start(c) { c.error(new TypeError('Failed to fetch')); } });
    const created = new Response(body, { status: 201, headers: { Location: '/s/1' } });
    return method === 'POST' ? Object.defineProperty(created, 'url', { value: url }) : new Response();
  };
  const error = await openSession('http://node/whep/demo', 'v=0', { token: '', signal: new AbortController().signal }).catch((e) => e);
  window.fetch = fetch;
  equal('a truncated answer has status 0', [error.name, error.status], ['SluiceError', 0]);
  equal('the session of a lost answer is ended', requests, ['POST /whep/demo', 'DELETE /s/1']);
}

/** @param {typeof import('../assets/client/backoff.js')} backoff */
function backoff({ Backoff }) {
  const steady = new Backoff({ firstMs: 100, maxMs: 350, random: () => 0.5 });
  equal('delays grow to the maximum', [1, 2, 3, 4].map(() => steady.next()), [100, 200, 350, 350]);
  steady.reset();
  equal('reset restores the first delay', steady.next(), 100);
  const low = new Backoff({ firstMs: 100, random: () => 0 });
  equal('jitter goes down to a half', low.next(), 50);
  const limited = new Backoff({ firstMs: 100, random: () => 0.5 });
  equal('jitter is added on top of Retry-After', limited.next(5000), 5030);
}

const OFFER = [
  'v=0', 'o=- 1 2 IN IP4 127.0.0.1', 's=-', 't=0 0', 'a=group:BUNDLE 0 1',
  'm=audio 9 UDP/TLS/RTP/SAVPF 111 63', 'c=IN IP4 0.0.0.0', 'a=ice-ufrag:abcd', 'a=ice-pwd:0123456789012345678901',
  'a=mid:0', 'a=rtpmap:111 opus/48000/2', 'a=fmtp:111 minptime=10;useinbandfec=1', 'a=fmtp:63 111/111',
  'm=video 9 UDP/TLS/RTP/SAVPF 96', 'a=ice-ufrag:abcd', 'a=ice-pwd:0123456789012345678901', 'a=mid:1', 'a=rtpmap:96 VP8/90000', '',
].join('\r\n');

const ANSWER = [
  'v=0', 'o=- 1 2 IN IP4 127.0.0.1', 's=-', 't=0 0', 'a=ice-lite',
  'm=audio 9 UDP/TLS/RTP/SAVPF 111', 'a=ice-ufrag:old', 'a=ice-pwd:oldoldoldoldoldoldoldold',
  'a=candidate:1 1 udp 2130706431 192.0.2.1 8189 typ host', 'a=candidate:2 1 tcp 1671430143 2001:db8::1 8189 typ host tcptype passive',
  'a=end-of-candidates', 'a=mid:0', 'm=video 0 UDP/TLS/RTP/SAVPF 96', 'a=mid:1', '',
].join('\r\n');

/** @param {typeof import('../assets/client/sdp.js')} m */
function sdp(m) {
  equal('restart fragment', m.restartFragment(OFFER),
    'a=ice-ufrag:abcd\r\na=ice-pwd:0123456789012345678901\r\nm=audio 9 UDP/TLS/RTP/SAVPF 111 63\r\na=mid:0\r\n');
  const stereo = m.withStereo(OFFER);
  equal('stereo on Opus alone', stereo.match(/stereo=1/g)?.length, 2);
  equal('stereo line', stereo.includes('a=fmtp:111 minptime=10;useinbandfec=1;stereo=1;sprop-stereo=1\r\n'), true);
  equal('stereo once', m.withStereo(stereo), stereo);
  const same = m.answerAfterRestart(ANSWER, 'a=ice-ufrag:new\r\na=ice-pwd:newnewnewnewnewnewnewnew\r\n');
  equal('restart keeps candidates when none came', same,
    ANSWER.replace('ufrag:old', 'ufrag:new').replace(/pwd:\S+/, 'pwd:newnewnewnewnewnewnewnew'));
  const moved = m.answerAfterRestart(ANSWER,
    'a=ice-ufrag:new\na=ice-pwd:newnewnewnewnewnewnewnew\na=candidate:1 1 udp 1 192.0.2.9 8189 typ host\n');
  equal('restart takes new candidates', m.mediaAddresses(moved), ['192.0.2.9 UDP 8189']);
  let refused = false;
  try {
    m.answerAfterRestart(ANSWER, 'a=mid:0\r\n');
  } catch {
    refused = true;
  }
  equal('a fragment without credentials is refused', refused, true);
  equal('addresses', m.mediaAddresses(ANSWER), ['192.0.2.1 UDP 8189', '2001:db8::1 TCP 8189']);
  equal('rejected kinds', m.rejectedKinds(ANSWER), ['video']);
  equal('empty SDP', [m.mediaAddresses(''), m.rejectedKinds(''), m.attribute('', 'mid')], [[], [], '']);
}

/** @param {typeof import('../assets/client/problem.js')} m */
async function problem(m) {
  const now = Date.UTC(2026, 0, 1);
  equal('Retry-After', [null, '', '3', ' 7 ', 'soon', '-4', '99999', new Date(now + 2000).toUTCString()].map((v) => m.retryAfterMs(v, now)),
    [0, 0, 3000, 7000, 0, 0, 300000, 2000]);
  const json = { 'Content-Type': 'application/problem+json', 'Retry-After': '2' };
  const read = await m.problemOf(new Response('{"type":"https://x/problems/not-live","title":"T","detail":7}', { status: 409, headers: json }));
  equal('problem document', [read.status, read.problem, read.title, read.detail, read.retryAfterMs], [409, 'not-live', 'T', '', 2000]);
  const broken = await m.problemOf(new Response('{"ti', { status: 500, headers: json }));
  equal('broken document', [broken.status, broken.title], [500, '']);
  const list = await m.problemOf(new Response('null', { status: 500, headers: json }));
  equal('no document', [list.status, list.title], [500, '']);
  const html = await m.problemOf(new Response('<h1>Bad gateway</h1>', { status: 502, headers: { 'Content-Type': 'text/html' } }));
  equal('a proxy\'s page is not shown', [html.title, html.detail], ['', '']);
  const { noticeForPublisher } = await import('../assets/client/publisher/notices.js');
  equal('a publisher\'s own details', ['room-encrypted', 'publication-busy', 'sdp-no-common-codec']
    .map((name) => noticeForPublisher(new m.Problem({ status: 400, name, detail: 'D', advice: { title: 'T', detail: 'A' } })).detail),
  ['This page cannot encrypt, so it has sent nothing.', 'A', 'A']);
  for (const status of [0, 400, 401, 403, 404, 405, 409, 422, 429, 500, 503]) {
    for (const [role, noticeFor] of Object.entries({ viewer: m.noticeFor, publisher: noticeForPublisher })) {
      const notice = noticeFor(new m.Problem({ status }));
      equal(`notice for ${status} ${role}`, Boolean(notice.title && notice.next), true);
    }
  }
  equal('the gateway\'s detail is the fallback', m.noticeFor(new m.Problem({ status: 422, detail: 'D' })).detail, 'D');
  equal('own text replaces a technical detail', m.noticeFor(new m.Problem({ status: 401, detail: 'Send Authorization: Bearer' })).detail.includes('Bearer'), false);
  /** @param {string} codec */
  const missing = (codec) => m.noticeForCodec(`on air is opus and ${codec}`, ['video/VP8']);
  for (const codec of ['H264', 'H265', 'VP9', 'AV1']) {
    equal(`${codec} is named and not recommended`, [missing(codec).detail.includes(codec), missing(codec).next.includes(` ${codec}`)], [true, false]);
  }
  equal('H264 has a plug-in', missing('H264').next.includes('OpenH264'), true);
  equal('a codec that the browser has is not called missing', [missing('VP8').detail, missing('VP8').next], ['', m.OTHER_CODEC]);
  equal('Firefox is mentioned for loopback alone', [['127.0.0.1 UDP 1', '::1 TCP 1'], ['127.0.0.1 UDP 1', '192.0.2.1 UDP 1'], []]
    .map((addresses) => m.noticeForLoss('unreachable', addresses).next.includes('--media 0.0.0.0:1,')), [true, false, false]);
  const advice = { title: 'The video has B-frames.', next: 'Switch them off.', type: '/problems/b-frames' };
  equal('advice becomes a notice', m.noticeForStatus({ state: 'live', cause: 'b-frames', advice }), { title: advice.title, detail: '', next: advice.next });
  equal('no notice without valid advice', [null, undefined, 'text', {}, { advice: null }, { advice: { title: 1 } }].map((status) => m.noticeForStatus(fromWire(status))), Array(6).fill(null));
  equal('token prompt', [401, 403, 503].map((status) => Boolean(m.noticeFor(new m.Problem({ status })).askToken)), [true, true, false]);
}

/** @param {typeof import('../assets/client/session.js')} m */
function links(m) {
  const header = '<turn:t.example:3478?transport=udp>; rel="ice-server"; username="1:a,b"; credential="x\\"y"; credential-type="password", '
    + '<stun:s.example>;rel=ice-server, </x>; rel="urn:ietf:params:whep:ext:core:layer", <javascript:alert(1)>; rel="ice-server"';
  equal('ICE servers', m.parseIceServers(header), [
    { urls: 'turn:t.example:3478?transport=udp', username: '1:a,b', credential: 'x"y' },
    { urls: 'stun:s.example' },
  ]);
  equal('no ICE servers', m.parseIceServers(''), []);
}

/** @param {typeof import('../assets/client/player/hlssegments.js')} m @param {typeof import('../assets/play/times.js')} times */
function storedTimes(m, times) {
  const date = '#EXT-X-PROGRAM-DATE-TIME:1970-01-01T00:00';
  const playlist = ['#EXTM3U', `${date}:10.000Z`, '#EXTINF:2.5,', 'a', '#SLUICE-DEPENDENT', '#EXTINF:6,', 'b', `${date}:40.000Z`, '#EXTINF:1,', 'c'];
  equal('segments', m.parseSegments(playlist.join('\n')).map((s) => [s.start, s.programDateTime, s.dependent]), [[0, 10000, false], [2.5, 12500, true], [8.5, 40000, false]]);
  equal('typed times', ['14:05:09', ' 140509', '9.05', '2:05:09 PM', '12:00am'].map(times.parseClock), ['14:05:09', '14:05:09', '09:05:00', '14:05:09', '00:00:00']);
  equal('invalid times', ['', 'noon', '24:00', '1:60', '13:00 am'].filter(times.parseClock), []);
}

/** @param {typeof import('../assets/client/stats.js')} m */
function stats(m) {
  /** @param {number} timestamp @param {Partial<Stat>} more */
  const snapshot = (timestamp, more) => reportOf([
    { id: 'in', type: 'inbound-rtp', kind: 'video', timestamp, codecId: 'c', packetsReceived: 0, packetsLost: 0, bytesReceived: 0, ...more },
    { id: 'c', type: 'codec', mimeType: 'video/H264' },
    { id: 't', type: 'transport', selectedCandidatePairId: 'p' },
    { id: 'p', type: 'candidate-pair', localCandidateId: 'l', remoteCandidateId: 'r', currentRoundTripTime: 0.02 },
    { id: 'l', type: 'local-candidate', candidateType: 'relay', protocol: 'udp', relayProtocol: 'tls' },
    { id: 'r', type: 'remote-candidate', address: '192.0.2.1', port: 8189 },
  ]);
  const first = snapshot(1000, { packetsReceived: 10, bytesReceived: 1000, jitterBufferDelay: 1, jitterBufferEmittedCount: 10 });
  const second = snapshot(2000, { packetsReceived: 100, packetsLost: 10, bytesReceived: 126000, jitterBufferDelay: 2.5, jitterBufferEmittedCount: 40 });
  const flow = m.received(second, first, 0);
  equal('rates come from differences', [flow.video?.bitrate, flow.video?.loss, flow.video?.bufferMs, flow.video?.delayMs], [1e6, 0.1, 50, 60]);
  equal('path', [flow.video?.codec, flow.rttMs, flow.transport, flow.remote], ['H264', 20, 'TLS, relayed', '192.0.2.1:8189']);
  equal('a first snapshot has no rate', m.received(first, null, 0).video?.bitrate, null);
  equal('a counter reset gives no negative rate', m.received(first, second, 0).video?.loss, null);
  const ntp = 2208988800000;
  equal('true delay', m.delayBehindLive(partial({ estimatedPlayoutTimestamp: ntp + 5000 }), 40, 10, 5250), 250);
  equal('an implausible clock is ignored', m.delayBehindLive(partial({ estimatedPlayoutTimestamp: ntp + 5000 }), 40, 10, 99000), 45);
  equal('a delay below the buffer is ignored', m.delayBehindLive(partial({ estimatedPlayoutTimestamp: ntp + 5000 }), 580, 10, 5110), 585);
  equal('unknown delay', m.delayBehindLive(partial({}), null, 10, 0), null);
  const out = m.sent(reportOf([
    { id: 'o', type: 'outbound-rtp', kind: 'video', timestamp: 1, bytesSent: 5, qualityLimitationReason: 'cpu' },
    { id: 'b', type: 'remote-inbound-rtp', localId: 'o', fractionLost: 0.25, roundTripTime: 0.1 },
  ]), null);
  equal('remote-inbound statistics', [out.video?.loss, out.rttMs, out.video?.limited], [0.25, 100, 'cpu']);

  /** @param {Sparse<Flow['video']>} video @param {Sparse<Flow['audio']>} audio @param {string[]} rejected */
  const titleFor = (video, audio, rejected = []) => m.noticeForMissingVideo(partial({ video, audio }), rejected).title;
  equal('reasons', [
    titleFor(null, null, ['video']),
    titleFor(null, null),
    titleFor(null, { packets: 9 }),
    titleFor({ packets: 9, framesReceived: 0, framesDecoded: 0, keyframeRequests: 2 }, null),
    titleFor({ packets: 9, framesReceived: 5, framesDecoded: 0, keyframeRequests: 7 }, null),
    titleFor({ packets: 9, framesReceived: 5, framesDecoded: 5, keyframeRequests: 0 }, null),
  ], [
    'This browser cannot play the video of this stream.',
    'Connected, but nothing arrives yet.',
    'Sound only.',
    'Waiting for a keyframe.',
    'Video arrives, but this browser cannot decode it.',
    'The picture is about to appear.',
  ]);
  equal('only the gateway blames the keyframe interval',
    /interval|rarely/.test(JSON.stringify(m.noticeForMissingVideo(partial({ video: { packets: 9, framesReceived: 0, framesDecoded: 0, keyframeRequests: 2 }, audio: null }), []))), false);

  const start = { codec: 'AV1', packets: 0, framesReceived: 0, framesDecoded: 0, keyframeRequests: 0 };
  /** @param {number} framesReceived @param {number} framesDecoded @param {number} keyframeRequests */
  const failuresAfter = (framesReceived, framesDecoded, keyframeRequests) => m.countDecoderFailures(1, { ...start, framesReceived, framesDecoded, keyframeRequests }, start);
  equal('decoder failures', {
    nothingDecodes: failuresAfter(30, 0, 5),
    onlyKeyframesDecode: failuresAfter(30, 1, 5),
    loss: failuresAfter(0, 0, 5),
    slowProcessor: failuresAfter(30, 10, 0),
    recovery: failuresAfter(30, 28, 2),
  }, { nothingDecodes: 2, onlyKeyframesDecode: 2, loss: 1, slowProcessor: 0, recovery: 0 });
}

/**
 * @param {typeof import('../assets/shared/ui.js')} m @param {typeof import('../assets/client/options.js')} options
 * @param {typeof import('../assets/client/format.js')} format
 */
function uiHelpers(m, { endpoint }, format) {
  /** @param {string} url @param {string} page */
  const at = (url, page) => m.parseLocation(page, new URL(url));
  equal('location', [at('https://x/play/r', 'play'), at('https://x/sub/publish/r.1', 'publish')].map(({ base, room }) => [base, room]),
    [['https://x/', 'r'], ['https://x/sub/', 'r.1']]);
  equal('a room named like the page', at('https://x/play/play', 'play').room, 'play');
  equal('location of the index', at('https://x/sub/?a=b#c', '').base, 'https://x/sub/');
  equal('endpoint', [endpoint('https://x/', 'whep', 'r', ''), endpoint('https://x/', 'whip', 'r', 'p')], ['https://x/whep/r', 'https://x/whip/r/p']);
  equal('names', ['a', 'A.b_c-9', '.a', '', 'a/b', 'a b', 'x'.repeat(64), 'x'.repeat(65)].map((name) => m.NAME.test(name)),
    [true, true, false, false, false, false, true, false]);
  equal('number formats', [format.bitrateText(1234567), format.bitrateText(64000), format.bitrateText(null), format.msText(12.4), format.msText(12345), format.percentText(0.012), format.percentText(0), format.secondsText(900), format.secondsText(4000)],
    ['1.2 Mbit/s', '64 kbit/s', '–', '12 ms', '12.3 s', '1.2 %', '0 %', '1 second', '4 seconds']);
}

// ---- the call page ---------------------------------------------------------------------

/**
 * Reports whether all boxes are inside the area and do not overlap.
 * @param {import('../assets/meet/tiles/layout.js').Box[]} boxes @param {number} width @param {number} height
 */
function isValidLayout(boxes, width, height) {
  const inside = boxes.every((b) => b.width > 0 && b.height > 0 && b.x >= 0 && b.y >= 0 && b.x + b.width <= width + 1 && b.y + b.height <= height + 1);
  const apart = boxes.every((a, i) => boxes.every((b, j) => i >= j
    || a.x + a.width <= b.x || b.x + b.width <= a.x || a.y + a.height <= b.y || b.y + b.height <= a.y));
  return inside && apart;
}

/** @param {typeof import('../assets/meet/tiles/layout.js')} layout */
function layout({ grid, stage, fit, GAP }) {
  for (const [width, height] of [[1280, 700], [390, 640], [800, 800], [640, 360]]) {
    for (let count = 1; count <= 9; count++) {
      const boxes = grid(count, width, height);
      equal(`${count} tiles in ${width}x${height}`, [boxes.length, isValidLayout(boxes, width, height)], [count, true]);
      const { stage: large, others } = stage(count, width, height);
      equal(`stage and ${count} in ${width}x${height}`, isValidLayout([large, ...others], width, height), true);
      equal(`the stage is the largest of ${count} in ${width}x${height}`, others.every((b) => b.width * b.height < large.width * large.height), true);
    }
  }
  /** @param {number} count @param {number} width @param {number} height */
  const columns = (count, width, height) => new Set(grid(count, width, height).slice(0, 3).map((b) => b.y)).size;
  equal('side by side on a wide screen', [columns(2, 1280, 600), columns(3, 2400, 400)], [1, 1]);
  equal('stacked on a portrait screen', columns(2, 390, 800), 2);
  const five = grid(5, 1280, 720);
  equal('the last row is in the middle', [five[3].y === five[4].y, five[3].x > five[0].x, Math.abs((five[3].x + five[4].x + five[4].width) - 1280) <= 2], [true, true, true]);
  equal('one tile fills the area', [grid(1, 1600, 900)[0].width, grid(1, 1600, 900)[0].height], [1600, 900]);
  equal('empty areas and counts', [grid(3, 0, 100), grid(0, 100, 100), stage(0, 100, 50).stage], [[], [], { x: 0, y: 0, width: 100, height: 50 }]);
  const many = fit(200, 400, 300, 16 / 9);
  equal('tiles keep a minimum width', [many.columns, many.width >= 96], [Math.floor((400 + GAP) / (96 + GAP)), true]);
}

/**
 * Returns an event in the gateway's format.
 * @template {RoomEvent} [T=RoomEvent] @param {string} type @param {object} [data] @returns {T}
 */
const wireEvent = (type, data, seq = 1) => fromWire({ seq, time: '2026-01-01T10:00:00.000Z', room: 'r', type, data });
/** @param {string} publication @param {string} [identity] @param {string} [name] */
const publicationData = (publication, identity, name, more = {}) => ({
  publication, session: `s-${publication}`, identity, name, whep: `https://x/whep/r/${publication}`, muted: { audio: false, video: false }, ...more,
});
/** @param {typeof import('../assets/client/room/roster.js')} m @param {RoomEvent[]} events */
const applyEvents = (m, events, from = m.emptyRoom()) => events.reduce(m.reduce, from);

/** @param {typeof import('../assets/client/room/roster.js')} m */
function roster(m) {
  const snapshot = wireEvent('snapshot', {
    sessions: [{ session: 's-ann-000001', role: 'publisher', publication: 'ann-000001', identity: 'ann-000001', name: 'Ann' }],
    publications: [publicationData('ann-000001', 'ann-000001', 'Ann')], program: null, locked: true,
    messages: [wireEvent('message', { id: 'm1', kind: 'chat', name: 'Ann', text: 'hello' }), wireEvent('message', { id: 'm2', kind: m.STATE_KIND, identity: 'ann-000001', body: { microphone: false } })],
  });
  const start = applyEvents(m, [snapshot]);
  equal('a snapshot sets the room', [start.known, start.locked, start.publications.length, start.messages.length], [true, true, 1, 1]);
  equal('unknown before a snapshot', m.emptyRoom().known, false);
  const hidden = applyEvents(m, [wireEvent('snapshot', { unlisted: 2, messages: [wireEvent('message', { id: 'm', kind: 'chat', identity: 'cat', text: 'hi' })] })]);
  equal('the hidden audience is counted', [start.unlisted, hidden.unlisted, applyEvents(m, [wireEvent('unlisted.changed', { unlisted: 5 })], hidden).unlisted], [0, 2, 5]);
  equal('a hidden proved author marks guests', m.marksGuests(hidden), true);
  equal('self-reported state', m.people(start).map((p) => [p.name, p.microphone, p.videoOn]), [['Ann', false, true]]);

  const more = applyEvents(m, [
    wireEvent('session.joined', { session: 's-ben-000002', role: 'publisher', publication: 'ben-000002', identity: 'ben-000002', name: 'Ben' }),
    wireEvent('publication.started', publicationData('ben-000002', 'ben-000002', 'Ben')),
    wireEvent('session.joined', { session: 'v1', role: 'viewer', publication: 'ann-000001', identity: 'ben-000002', name: 'Ben' }),
    wireEvent('session.joined', { session: 'v2', role: 'viewer', publication: 'ann-000001', identity: 'cat', name: 'Cat' }),
    wireEvent('session.joined', { session: 'v3', role: 'viewer', publication: 'ann-000001' }),
    wireEvent('publication.started', publicationData('ann-000001-screen', 'ann-000001', 'Ann')),
  ], start);
  equal('one person for all their sessions', m.people(more).map((p) => [p.key, p.camera?.publication ?? null, p.screen?.publication ?? null, p.sessions.length]), [
    ['ann-000001', 'ann-000001', 'ann-000001-screen', 1], ['ben-000002', 'ben-000002', null, 2], ['cat', null, null, 1],
  ]);
  equal('changes are announced', changes(modelFor(start, 'me').participants, modelFor(more, 'me').participants), ['Ann shares a screen.', 'Ben joined.', 'Cat joined.']);
  equal('own changes are not announced', changes(modelFor(start, 'ben-000002').participants, modelFor(more, 'ben-000002').participants), ['Ann shares a screen.', 'Cat joined.']);
  const less = applyEvents(m, [
    wireEvent('publication.stopped', publicationData('ann-000001-screen')), wireEvent('publication.stopped', publicationData('ben-000002')),
    wireEvent('session.left', { session: 's-ben-000002', role: 'publisher', cause: 'deleted' }), wireEvent('session.left', { session: 'v1', role: 'viewer' }),
  ], more);
  equal('a participant who left is removed', m.people(less).map((p) => [p.key, p.screen]), [['ann-000001', null], ['cat', null]]);
  equal('leaving is announced', changes(modelFor(more, 'me').participants, modelFor(less, 'me').participants), ['Ann no longer shares a screen.', 'Ben left.']);

  const muted = applyEvents(m, [wireEvent('publication.muted', { publication: 'ben-000002', session: 'x', muted: { audio: true, video: false } })], more);
  const ben = muted.publications.find((p) => p.publication === 'ben-000002');
  equal('a mute changes nothing else', [ben?.muted, ben?.name, ben?.whep], [{ audio: true, video: false }, 'Ben', 'https://x/whep/r/ben-000002']);
  equal('muting an unknown publication adds none', applyEvents(m, [wireEvent('publication.muted', { publication: 'none', muted: { audio: true } })], start).publications.length, 1);
  equal('quality comes and goes with the session', [
    applyEvents(m, [wireEvent('quality.changed', { session: 'v1', role: 'viewer', state: 'silent', cause: 'no-video' })], more).quality.v1.cause,
    applyEvents(m, [wireEvent('quality.changed', { session: 'v1', state: 'silent', cause: 'no-video' }), wireEvent('session.left', { session: 'v1' })], more).quality.v1,
  ], ['no-video', undefined]);
  equal('room.ended clears the room', [applyEvents(m, [wireEvent('room.ended')], more)].map((r) => [r.ended, r.publications.length, r.sessions.length]), [[true, 0, 0]]);
  equal('an unknown event changes nothing', applyEvents(m, [wireEvent('weather.changed', {})], start) === start, true);
  equal('a second snapshot replaces the room but keeps the states', [applyEvents(m, [wireEvent('snapshot', { sessions: [], publications: [], messages: [] })], start)]
    .map((r) => [r.publications.length, r.states['ann-000001'].microphone]), [[0, false]]);
  equal('a repeated session is not duplicated', applyEvents(m, [wireEvent('session.joined', { ...start.sessions[0] })], start).sessions.length, 1);
  let flood = start;
  for (let i = 0; i < 400; i++) {
    flood = m.reduce(flood, wireEvent('message', { id: `c${i}`, kind: 'chat', text: 'x' }));
    flood = m.reduce(flood, wireEvent('message', { id: `s${i}`, kind: m.STATE_KIND, body: { publication: `p${i}` } }));
  }
  equal('messages and states are limited', [flood.messages.length, Object.keys(flood.states).length], [300, 200]);
  equal('other message kinds are not chat', applyEvents(m, [wireEvent('message', { id: 'z', kind: 'cursor', body: 1 }), wireEvent('message', { id: 'y', kind: m.STATE_KIND, body: null })], start).messages.length, 1);

  // Without authentication there are no identities, so publications identify people.
  const open = applyEvents(m, [wireEvent('snapshot', {
    sessions: [{ session: 'a', role: 'publisher', publication: 'dora-123456' }, { session: 'b', role: 'viewer', publication: 'dora-123456' }],
    publications: [publicationData('dora-123456'), publicationData('dora-123456-screen')],
  })]);
  equal('people without identities', m.people(open).map((p) => [p.key, p.name, p.screen?.publication]), [['dora-123456', 'dora', 'dora-123456-screen']]);
  const named = m.reduce(open, wireEvent('message', { id: 'q', kind: m.STATE_KIND, body: { publication: 'dora-123456', name: 'Dora' } }));
  equal('self-reported names', m.people(named).map((p) => p.name), ['Dora']);
  const host = { session: 's-ann', role: 'publisher', identity: 'ann', name: 'Ann' };
  const namesake = { ...host, session: 's-x-screen', claimed: true };
  const both = applyEvents(m, [wireEvent('snapshot', { sessions: [host, namesake], publications: [publicationData('ann', 'ann'), publicationData('x-screen', 'ann')] })]);
  equal('a guest is not its proved namesake', m.people(both).map((p) => [p.name, p.screen !== null]), [['Ann', false], ['Ann (guest)', true]]);
  equal('guests alone are not marked', m.people(applyEvents(m, [wireEvent('session.joined', namesake)])).map((p) => p.name), ['Ann']);
  equal('a guest in the chat', [host, namesake].map((data) => m.authorOf(wireEvent('message', data), true)), ['Ann', 'Ann (guest)']);
  equal('labels', ['ann-000001', 'main', 'cam-2', 'ann-000001-screen', '-123456'].map(m.labelOf), ['ann', 'main', 'cam-2', 'ann', '-123456']);
  equal('authors', [{ name: 'A', body: { name: 'B' } }, { body: { name: 'B' } }, { identity: 'ann-000001' }, {}].map((data) => m.authorOf(wireEvent('message', data))), ['A', 'B', 'ann', 'Guest']);
}

/** @param {typeof import('../assets/client/room/speaker.js')} speaker */
function speaker({ SpeakerDetector }) {
  const s = new SpeakerDetector();
  /** @param {Record<string, number>} levels @param {number} from @param {number} to */
  const run = (levels, from, to) => {
    for (let now = from; now < to; now += 200) s.update(new Map(Object.entries(levels)), now);
    return s.current;
  };
  equal('silence', run({ a: 0, b: 0.01 }, 0, 1000), null);
  equal('the loudest speaks', run({ a: 0.3, b: 0 }, 1000, 2000), 'a');
  equal('a cough does not take over', run({ a: 0.3, b: 0.35 }, 2000, 4000), 'a');
  equal('a much louder voice takes over', run({ a: 0.05, b: 0.4 }, 4000, 6000), 'b');
  equal('a short pause keeps the speaker', run({ a: 0, b: 0 }, 6000, 7400), 'b');
  equal('a long pause clears the speaker', run({ a: 0, b: 0 }, 7400, 12000), null);
  run({ a: 0.3, b: 0 }, 12000, 13000);
  equal('a speaker who left is cleared', run({ b: 0 }, 13000, 13200), null);
  const quick = new SpeakerDetector();
  quick.update(new Map([['a', 0.5]]), 0);
  quick.update(new Map([['a', 0], ['b', 0.9]]), 100);
  equal('the highlight does not jump', quick.current, 'a');
}

/** @param {typeof import('../assets/client/room/quality.js')} quality */
function quality({ grade, worst }) {
  /** @param {number | null} loss @param {number | null} rttMs @returns {Flow} */
  const flow = (loss, rttMs, audio = 0) => partial({ video: { loss }, audio: { loss: audio }, rttMs });
  equal('grades', [flow(0, 20), flow(0.05, 20), flow(0.01, 400), flow(0.2, 20), flow(0, 900), flow(0, 20, 0.12), flow(null, null)].map((f) => grade(f, true)),
    ['good', 'fair', 'fair', 'poor', 'poor', 'poor', 'good']);
  equal('no connection', grade(flow(0, 1), false), 'lost');
  equal('nothing measured', [grade(null, true), grade(partial({ video: null, audio: null }), true), worst([])], ['measuring', 'measuring', 'measuring']);
  equal('the worst', worst([grade(flow(0, 1), true), grade(flow(0.2, 1), true), grade(flow(0.04, 1), true)]), 'poor');
}

/** @param {typeof import('../assets/client/roomevents.js')} roomevents */
function stream({ StreamParser, roomEvent }) {
  const text = ':\n\nretry: 2000\n\nid: a-1\nevent: message\ndata: {"type":"x",\ndata: "seq":1}\n\nid: a-2\r\ndata:two\r\n\r\ndata: three\r\rdata: cut off';
  const want = [{ event: 'message', data: '{"type":"x",\n"seq":1}', id: 'a-1' }, { event: 'message', data: 'two', id: 'a-2' }, { event: 'message', data: 'three', id: 'a-2' }];
  const whole = new StreamParser();
  equal('events of a stream', whole.feed(text), want);
  equal('last ID and retry delay', [whole.id, whole.retryMs], ['a-2', 2000]);
  for (const size of [1, 2, 3, 7]) {
    const parser = new StreamParser();
    const found = [];
    for (let i = 0; i < text.length; i += size) found.push(...parser.feed(text.slice(i, i + size)));
    equal(`events in pieces of ${size}`, found, want);
  }
  equal('an event of a room', roomEvent({ event: 'x', data: '{"type":"room.ended","seq":3}' }), { type: 'room.ended', seq: 3 });
  equal('invalid room events', ['', 'x', 'null', '{}', '[1]', '{"type":1}'].map((data) => roomEvent({ event: 'x', data })), Array(6).fill(null));
}

/** @param {typeof import('../assets/client/sessionevents.js')} sessionEvents @param {typeof import('../assets/client/player/takeover.js')} takeover */
function moves({ reconnectURL }, { decide }) {
  const own = 'https://x/whep/r/p';
  equal('reconnect URLs', [
    'https://b.x:8443/whep/r/p?ticket=t', undefined, '', '/whep/r/p?a=1', 'https://evil/whep/other?ticket=t', 'https://b/whip/r/p?a=1',
    'javascript:alert(1)', 'data:text/plain,/whep/r/p?a', 'https://u:p@b/whep/r/p?a=1', 'https://b/whep/r/p/../q?a=1', 7, '//', 'https://b/sub/whep/r/p?a=1',
  ].map((url) => reconnectURL(own, url).replace('https://x/whep/r/p', '=')),
  ['=?ticket=t', '=', '=', '=?a=1', '=', '=', '=', '=', '=', '=', '=', '=', '=?a=1']);
  equal('the marker of a move', reconnectURL('https://x/whip/r', 'https://b/whip/r/main?moved=m&ticket=t'), 'https://x/whip/r?moved=m');
  const top = 2 ** 32;
  equal('takeover decisions', [
    decide(9000, 9000, 3000, 0), decide(9000, 12000, 3000, 0), decide(9000, 15000, 3000, 0), decide(9000, 15000, 3000, 1001),
    decide(9000, 6000, 3000, 0), decide(9000, 6000, 3000, 1001), decide(undefined, 6000, 3000, 0), decide(9000, 9000 + 2 ** 30, 3000, 0),
    decide(top - 1000, 2000, 3000, 0), decide(2000 - top, 2000, 3000, 0),
  ], ['swap', 'swap', 'wait', 'swap', 'wait', 'hold', 'swap', 'swap', 'swap', 'swap']);
}

/**
 * Checks that a takeover is canceled by its signal. Otherwise the page would never open another session.
 * @param {typeof import('../assets/client/connection.js')} connection @param {typeof import('../assets/client/publisher/whip.js')} whip
 */
async function canceledTakeover({ Connection }, { Publisher }) {
  const soon = () => new Promise((resolve) => { setTimeout(() => resolve('waits'), 0); });
  /** @param {Promise<void>} promise */
  const outcome = (promise) => Promise.race([promise.then(() => 'took over', () => 'given up'), soon()]);
  /** @type {ConstructorParameters<typeof Publisher>[0]} */
  const options = { url: 'https://x/whip/r', token: () => '', stream: new MediaStream(), sending: partial({}) };
  /** @type {import('../assets/client/connection.js').Leg} */
  const never = partial({ up: new Promise(() => {}) });
  equal('a session that came too late', await outcome(new Connection({ ...options, role: 'viewer', offered: (sdp) => sdp, prepare() {} }).takeOver(never, never, { gone: () => true, signal: AbortSignal.abort() })), 'given up');
  const limit = new AbortController();
  const status = async () => { limit.abort(); return null; };
  const lost = { up: Promise.resolve(), session: { status }, pc: { getTransceivers: () => [] } };
  equal('a publisher\'s session that was lost before it went live', await outcome(new Publisher(options).takeOver(never, partial(lost), { gone: () => false, signal: limit.signal })), 'given up');
}

/** @param {typeof import('../assets/client/room/membership.js')} m */
function membership(m) {
  const fixed = () => 0.001234;
  equal('identities', ['Ann', 'Zo\u00eb \u00c5berg', '  ', '\u5f20\u4f1f', 'a'.repeat(80), '<b>x</b>', '--'].map((name) => m.identityFor(name, fixed)),
    ['ann-001234', 'zoe-aberg-001234', 'guest-001234', 'guest-001234', `${'a'.repeat(30)}-001234`, 'b-x-b-001234', 'guest-001234']);
  equal('addresses that this page reaches', [
    m.sameOriginURL('https://x/whep/r/p', 'https://x/'), m.sameOriginURL('/whep/r/p', 'https://x/'), m.sameOriginURL('http://10.0.0.1:8080/whep/r/p?a=1', 'https://x/sub/'),
    m.sameOriginURL('http://127.0.0.1/v1/rooms/r/events', 'https://x/'),
  ], ['https://x/whep/r/p', 'https://x/whep/r/p', 'https://x/sub/whep/r/p?a=1', 'https://x/v1/rooms/r/events']);
  equal('own publications', [m.ownPublications('https://x/sub/whip/r/ann', 'z'), m.ownPublications('https://x/whip/r', 'ann')], [
    { camera: { name: 'ann', url: 'https://x/sub/whip/r/ann' }, screen: { name: 'ann-screen', url: 'https://x/sub/whip/r/ann-screen' } },
    { camera: { name: 'ann', url: 'https://x/whip/r/ann' }, screen: { name: 'ann-screen', url: 'https://x/whip/r/ann-screen' } },
  ]);
  equal('renewed in time', [m.renewalDelay(40000), m.renewalDelay(100), m.renewalDelay(1e12)], [30000, 1000, 2147483647]);
}

/** @param {typeof import('../assets/meet/choice.js')} m */
function choice(m) {
  const saved = localStorage.getItem('sluice.meet');
  m.saveChoice({ name: 'Ann', camera: 'off', microphone: '', speaker: 's' });
  equal('saved choice', m.loadChoice(), { name: 'Ann', camera: 'off', microphone: '', speaker: 's' });
  localStorage.setItem('sluice.meet', '{"name":7,"camera"');
  equal('invalid saved choice', m.loadChoice(), { name: '', camera: '', microphone: '', speaker: '' });
  if (saved === null) localStorage.removeItem('sluice.meet');
  else localStorage.setItem('sluice.meet', saved);
}

/** @param {typeof import('../assets/meet/notices.js')} m @param {typeof import('../assets/client/problem.js')} problem */
function callNotices(m, { Problem }) {
  /** @param {number} status @param {string} name @param {boolean} tried */
  const join = (status, name, tried) => {
    const notice = m.noticeForJoin(new Problem({ status, name }), tried);
    return [notice.title, notice.askPassword];
  };
  equal('password prompt', [join(403, 'join-refused', false), join(403, 'join-refused', true), join(401, '', false)],
    [[m.NOTICES.password.title, true], [m.NOTICES.wrong.title, true], [m.NOTICES.password.title, true]]);
  equal('no password prompt', [join(403, 'room-locked', false), join(429, '', false), join(0, '', false)],
    [[m.NOTICES.locked.title, false], ['The gateway responded with status 429.', false], ['The gateway does not respond.', false]]);
  for (const status of [0, 400, 401, 403, 404, 409, 422, 429, 500, 503]) {
    const notice = m.noticeForJoin(new Problem({ status }), false);
    equal(`notice for a join with ${status}`, Boolean(notice.title && notice.next), true);
  }
  equal('end causes', ['kicked', 'token-revoked', 'room-ended', 'deleted', 'consent-lost', undefined].map((cause) => ends.noticeForEnd(cause)?.title ?? null),
    [ends.NOTICES.kicked.title, ends.NOTICES.revoked.title, ends.NOTICES.ended.title, null, null, null]);
  equal('rejections during a call', /** @type {const} */ ([[403, 'room-locked'], [401, 'token-revoked'], [404, ''], [403, '']]).map(([status, name]) => ends.noticeForRejection(new Problem({ status, name })).title),
    [m.NOTICES.locked.title, ends.NOTICES.revoked.title, ends.NOTICES.ended.title, ends.NOTICES.expired.title]);
}

/** @param {typeof import('../assets/shared/chat.js')} chat */
function chatLinks({ withLinks }) {
  for (const want of [
    'see {https://a.test/x?y=1#z}.', '({http://a.test/b_(c)}), {HTTPS://b.test}!', '<b>{https://a.test}</b>', '{https://a.test/}\u202egpj',
    'javascript:alert(1) data:text/html,x', 'https://bank.test@a.test', 'https://... http://[', '',
  ]) {
    const parts = withLinks(want.replace(/[{}]/g, ''));
    equal('links in a message', parts.map((part) => (typeof part === 'string' ? part : `{${part.getAttribute('href')}}`)).join(''), want);
  }
}

/** @param {typeof import('../assets/meet/view.js')} m @param {typeof import('../assets/meet/tiles/tiles.js')} tiles @param {typeof import('../assets/client/room/roster.js')} rosters */
function views(m, tiles, rosters) {
  const room = applyEvents(rosters, [wireEvent('snapshot', {
    sessions: [], publications: [publicationData('me', 'me', 'Me', { muted: { audio: true, video: false } }), publicationData('ann', 'ann', 'Ann'), publicationData('ann-screen', 'ann', 'Ann')],
  })]);
  /** @type {import('../assets/meet/view.js').LocalState} */
  const own = { name: 'Me', microphone: true, videoOn: false, sharing: false };
  const call = modelFor(room, 'me', { speaking: 'ann', grades: new Map([['ann', 'fair']]) });
  const shown = m.viewsOf(call, own);
  equal('tiles', shown.map((v) => [v.id, v.name, v.kind, v.own, v.videoOn, v.muted.audio, v.speaking, v.grade?.text ?? '']), [
    [':camera', 'You', 'camera', true, false, true, false, ''],
    ['ann', 'Ann', 'camera', false, true, false, true, 'Fair'],
    ['ann-screen', 'Ann', 'screen', false, true, false, false, ''],
  ]);
  equal('own screen', m.viewsOf(call, { ...own, sharing: true }).map((v) => v.id), [':camera', ':screen', 'ann', 'ann-screen']);
  equal('the list', m.peopleOf(call, own, shown).map((p) => [p.name, p.own, p.views.length]), [['Me', true, 1], ['Ann', false, 2]]);
  equal('a screen takes the stage', tiles.onStage(shown, ''), 'ann-screen');
  equal('a pinned tile takes the stage', tiles.onStage(shown, 'ann'), 'ann');
  equal('a removed tile leaves the stage', tiles.onStage(shown.slice(0, 2), 'ann-screen'), '');
  equal('initials', ['Ann', 'ann b. carr', '', ' ', '\u5f20\u4f1f'].map(tiles.initials), ['A', 'AC', '?', '?', '\u5f20']);
  equal('a muted screen has no note', tiles.noteOf(partial({ kind: 'screen', muted: { audio: true } })), '');
  equal('moderator notes', [[true, true], [true, false], [false, true], [false, false]].map(([audio, video]) => tiles.noteOf(partial({ muted: { audio, video } }))),
    ['silenced and hidden by a moderator', 'silenced by a moderator', 'hidden by a moderator', '']);
}

/** @param {typeof import('../assets/client/room/roster.js')} m */
function recordingEvents(m) {
  /** @param {...RoomEvent} events */
  const ids = (...events) => applyEvents(m, [wireEvent('snapshot', { recordings: [{ recording: 'a' }] }), ...events]).recordings.map((r) => r.recording);
  equal('a recording in the snapshot', ids(), ['a']);
  equal('one of two stops', ids(wireEvent('recording.started', { recording: 'b' }), wireEvent('recording.stopped', { recording: 'a' })), ['b']);
  equal('a recording fails', ids(wireEvent('recording.failed', { recording: 'a' })), []);
  equal('a later snapshot clears recordings', ids(wireEvent('snapshot', {})), []);
}

/** @param {typeof import('../assets/client/layers.js')} m @param {typeof import('../assets/client/stats.js')} stats */
function layers(m, { sent }) {
  const three = /** @type {const} */ ([['h', 1280, 720], ['l', 320, 180], ['m', 640, 360]]).map(([rid, width, height]) => ({ rid, width, height, active: true }));
  /** @param {string} rid */
  const without = (rid) => three.map((l) => ({ ...l, active: l.rid !== rid }));
  /** @param {Announced[]} list @param {number} width @param {number} height */
  const hint = (list, width, height, cropped = false) => m.hintFor(list, { width, height, cropped })?.maxWidth ?? null;
  equal('hints', [[10, 10], [320, 180], [321, 181], [700, 400], [4000, 3000]].map(([width, height]) => hint(three, width, height)), [320, 320, 640, null, null]);
  equal('cropped video needs a larger layer', [hint(three, 300, 300), hint(three, 300, 300, true)], [320, 640]);
  equal('an inactive layer is skipped', hint(without('l'), 10, 10), 640);
  equal('a hint stays when the layer above becomes inactive', hint(without('h'), 640, 360), 640);
  equal('no sizes, no hint', [hint([], 1, 1), hint([{ rid: 'a', active: true }], 0, 0)], [null, null]);

  equal('layers by width', [0, 639, 640, 960].map((width) => m.encodingsFor(width, partial({ simulcast: true })).length), [1, 1, 2, 3]);
  equal('no simulcast', m.encodingsFor(1280, partial({ maxFramerate: 30, maxBitrate: 5 })), [{ maxFramerate: 30, maxBitrate: 5 }]);
  equal('a limit is for all layers', m.encodingsFor(1280, partial({ simulcast: true, maxBitrate: 1300 })).map((e) => e.maxBitrate), [100, 300, 900]);
  equal('a limit is lifted', m.withBitrate([{ rid: 'l', maxBitrate: 1 }], 0), [{ rid: 'l' }]);

  const layer = { ...three[2], auto: true, paused: false, cause: 'loss', estimate: 800000 };
  equal('the menu', [null, layer, { ...layer, auto: false }, { ...layer, paused: true }].map(m.autoText), ['Auto', 'Auto (360p)', 'Auto', 'Auto']);
  equal('a layer', m.layerLine(layer), 'Gets 640 × 360 (m) · estimate 800 kbit/s · last change: packets lost');
  equal('a layer with missing fields', m.layerLine(partial({ rid: '', temporal_layers: 1, estimate: 0, cause: 'new' })), 'Gets video, reduced frame rate, manual · last change: new');
  equal('demand', [null, { rid: null }, { rid: '' }, { rid: 'm' }, { rid: 'x' }].map((d) => m.demandText(d, three)), ['–', 'no video', 'the video', 'up to 360p', 'up to layer x']);

  /** @param {number} seconds */
  const report = (seconds) => reportOf(without('h').reverse().map(({ rid, width, active }) => ({
    id: rid, rid, type: 'outbound-rtp', kind: 'video', timestamp: 1000 * seconds, frameWidth: width, ...(active && { framesPerSecond: 30, bytesSent: 100 * seconds }),
  })));
  const { video } = sent(report(2), report(1));
  equal('size of the largest active layer, bitrate of all', [video?.width, video?.bitrate], [640, 1600]);
}

/** @param {typeof import('../assets/shared/recordingformat.js')} m */
function recordingFormat(m) {
  equal('clocks', [-5, 59999, 61000, 3723000].map(m.clockText), ['0:00', '0:59', '1:01', '1:02:03']);
  equal('sizes', [0, 1536, 200 * 2 ** 20, 3 * 2 ** 30].map(m.bytesText), ['0 B', '1.5 KiB', '200 MiB', '3.0 GiB']);
  equal('complete or not', /** @type {const} */ ([['recording', false], ['ready', true], ['stored', false]]).map(([state, complete]) => m.completenessText(partial({ state, complete }))), ['', 'Complete', 'Incomplete']);
  equal('an unknown state', m.stateOf(partial({ state: 'frozen' })).text, 'frozen');
  equal('an unknown reason', m.gapOf(partial({ kind: 'video', ms: 40, packets: 1, reason: 'flood' })), { label: 'flood', fault: true, details: 'picture · 40 ms · 1 packet' });
  equal('faults', ['muted', 'off-air', 'paused', 'loss', 'moved'].map((reason) => m.gapOf(partial({ reason })).fault), [false, false, false, true, true]);
  equal('unplayable recordings', /** @type {const} */ ([['ready', { format: 'mp4', url: 'u' }], ['ready', { format: 'mkv', url: 'u' }], ['ready'], ['failed', { format: 'mp4' }]])
    .map(([state, part]) => m.playbackBlocker(partial({ state }), part && partial(part))?.title), [undefined, 'This file is for download.', 'Nothing was recorded.', 'This recording failed.']);
  equal('file URLs use the origin of the page', m.localFileURL('https://a/below/', 'http://b/v1/recordings/r/files/0?key=k'), 'https://a/below/v1/recordings/r/files/0?key=k');
  equal('a manifest has no keys', m.manifestOf(partial({ id: 'r', parts: [{ n: 0, url: 'u', thumbnail_url: 't' }] })), { id: 'r', parts: [{ n: 0 }] });
}

/** @param {typeof import('../assets/shared/adminapi.js')} adminapi */
async function recordingList({ AdminAPI }) {
  const real = window.fetch;
  window.fetch = async (url) => Response.json(String(url).includes('?') ? { items: ['new'], next: null } : { items: Array(1000).fill('old'), next: 'c', unreachable: ['b'] });
  try {
    const { items, unreachable } = await new AdminAPI('https://a/', () => '').recordings('r');
    equal('the newest of many recordings', [items[0], items.length, unreachable], ['new', 1001, ['b']]);
  } finally {
    window.fetch = real;
  }
}

/** @param {typeof import('../assets/client/player/playback.js')} playback @param {typeof import('../assets/client/player/hlsindex.js')} hlsindex */
function fallback({ fallbackReason }, { parseIndex }) {
  /** @param {import('../assets/client/connection.js').State} state @param {number} status @param {string} problem */
  const after = (state, status, problem) => fallbackReason(partial({ state, problem: { status, problem } }), false);
  equal('full node', after('retrying', 503, 'overloaded'), 'no capacity');
  equal('restarting node', after('retrying', 503, 'stopping'), '');
  equal('no response', after('retrying', 0, ''), '');
  equal('bad token', after('refused', 401, 'invalid-token'), '');
  equal('no codec', after('refused', 422, 'sdp-no-common-codec'), 'no common codec');
  equal('not live', after('waiting', 409, 'not-live'), '');
  equal('never connected, or lost later', [true, false].map((never) => fallbackReason({ state: 'retrying' }, never)), ['no connection', '']);
  equal('private playlist', parseIndex('#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1,CODECS="avc1.42c01e,mp4a.40.2",RESOLUTION=2x2\ng/v.m3u8?key=k\n'),
    { isPrivate: true, codecs: ['avc1.42c01e,mp4a.40.2'], hasVideo: true });
  equal('public playlist without video', parseIndex('#EXTM3U\n#EXT-X-STREAM-INF:BANDWIDTH=1,CODECS="opus"\ng/a.m3u8\n'),
    { isPrivate: false, codecs: ['opus'], hasVideo: false });
}

/** @param {typeof import('../assets/client/roomevents.js')} roomevents */
async function changedGrants({ RoomEvents }) {
  const real = window.fetch;
  /** @type {(string | null)[]} */
  const lastIDs = [];
  const events = new RoomEvents('https://x/events', () => '', { grants: () => (lastIDs.length < 2 ? ['subscribe'] : ['publish', 'subscribe']) });
  try {
    await new Promise((resolve) => {
      window.fetch = async (url, options) => {
        if (url !== 'https://x/events') return real(url, options); // the page's own request
        if (lastIDs.push(new Headers(options?.headers).get('Last-Event-ID')) === 3) resolve(null);
        return new Response('id: life-1\nevent: snapshot\ndata: {"type":"snapshot","data":{}}\n\n');
      };
      events.start();
    });
  } finally {
    events.stop();
    window.fetch = real;
  }
  equal('a stream resumes only with the same grants', lastIDs, [null, 'life-1', null]);
}

/** @param {typeof import('../assets/client/room/roster.js')} roster */
function mixInCall({ emptyRoom, withoutMix }) {
  const [ann, mix] = [{ publication: 'ann', session: 'n1.abcd' }, { publication: 'all', session: 'n1.mix-abcd' }];
  equal('a call leaves out the mix', withoutMix(fromWire({ ...emptyRoom(), publications: [ann, mix] })).publications, [ann]);
}

/**
 * @param {typeof import('../assets/client/publisher/whip.js')} whip
 * @param {typeof import('../assets/client/connection.js')} connection
 * @param {typeof import('../assets/client/problem.js')} problem
 */
function publisherRetries({ Publisher }, { classifyProblem, note }, { OFFLINE, Problem }) {
  const publisher = new Publisher({ url: 'https://x/whip/r', token: () => '', stream: new MediaStream(), sending: partial({}) });
  /** @param {number} status */
  const stateAfter = (status) => {
    const { refused, waiting } = publisher.review(classifyProblem(publisher.facts, new Problem({ status }), OFFLINE), 0);
    if (refused) return 'refused';
    return waiting ? 'waiting' : 'retrying';
  };
  equal('a new publisher', [403, 409, 503].map(stateAfter), ['refused', 'refused', 'retrying']);
  note(publisher.facts, 'connected');
  equal('a publisher that has been connected', [403, 409, 503].map(stateAfter), ['refused', 'retrying', 'retrying']);
  equal('a publisher that keeps being replaced', [3, 4].map((takeovers) => Boolean(publisher.review({ notice: OFFLINE }, takeovers).refused)), [false, true]);
}
