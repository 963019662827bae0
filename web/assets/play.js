/**
 * The pages /play/{room} and /embed/{room}. The embedded player starts muted and never prompts for credentials.
 *
 * Query: ?publication=name plays that one, ?stats=1 opens the statistics, ?muted=1 starts
 * muted, ?fit=0 sends no hints of the player's size.
 * Fragment: #token=… or #invite=… (never in the query: servers log it).
 *
 * Hooks for tests and support. Fields may be added but not removed:
 *   window.sluice.session   Diagnostics (connection.js): t0 (performance.now() at new RTCPeerConnection),
 *                           firstFrameMs (from t0, by requestVideoFrameCallback), presentedFrames,
 *                           answerMs, connectedMs, attempts, state, history
 *   window.sluice.stats()   resolves to the data of the statistics panel, see stats.js
 *   window.sluice.url       endpoint in use
 *   window.sluice.raw()     resolves to an array of the connection's RTCStats objects
 * @module
 */
import { Access } from './access.js';
import { Credentials } from './credentials.js';
import { PAUSED, autoText, causeText, layerName, layerText } from './layers.js';
import { rejectedKinds } from './sdp.js';
import { received, noticeForMissingVideo } from './stats.js';
import {
  $, $input, $select, bitrateText, endpoint, msText, percentText, parseLocation, plainText, secondsText, setText, show, sizeText, writeRows,
} from './ui.js';
import { Player } from './whep.js';

const FIRST_FRAME_TIMEOUT_MS = 3000; // explain why there is no video this long after connecting
const EXPLAIN_MS = 2000;
const STATS_MS = 1000;
const STALL_POLLS = 2; // polls without a packet, one per STATS_MS, after which the stream counts as stalled
const CONTROLS_HIDE_MS = 3000; // the controls hide after this long without input

const embedded = /\/embed\/[^/]+$/.test(location.pathname);
const { base, room, query } = parseLocation(embedded ? 'embed' : 'play');
const publication = query.get('publication') ?? '';
const video = $('video', HTMLVideoElement);
// Any site can frame the embedded player, so it uses only what its own URL carries.
const credentials = new Credentials(embedded ? '' : `play:${room}`);
// A public room refuses a bad token but plays without one.
const access = new Access(base, room, credentials, [credentials.adminToken, '']);
/** @type {import('./problem.js').Notice | undefined} why the first credential failed; shown if the others fail too */
let firstRejection;
const player = new Player({
  url: endpoint(base, 'whep', room, publication),
  token: () => access.token(),
  video,
  fit: query.get('fit') !== '0',
});

/** @type {RTCStatsReport | null} */
let previous = null;
/** @type {import('./stats.js').Flow | null} */
let flow = null;
let measuredAttempt = 0;

// ---- status -----------------------------------------------------------------

const PRIVATE = { title: 'This stream is not available.', detail: 'It is private, or the link has expired.' };
/** @type {Record<string, string>} */
const TONES = { playing: 'live', stalled: 'warn', paused: 'warn', refused: 'bad', retrying: 'warn', interrupted: 'warn' };

/**
 * @param {string} phase the page's phase, used by style.css
 * @param {string} state the label of the status pill
 * @param {Partial<import('./problem.js').Notice> | null} notice null hides the notice
 */
function setStatus(phase, state, notice) {
  document.body.dataset.phase = phase;
  player.facts.state = phase;
  $('pill').dataset.tone = TONES[phase] ?? 'quiet';
  setText($('state'), state);
  show($('notice'), notice !== null);
  show($('again'), phase === 'retrying' || (phase === 'refused' && !notice?.askToken));
  show($('token-form'), phase === 'refused' && Boolean(notice?.askToken));
  show($('pulse'), phase !== 'refused');
  if (notice) {
    setText($('notice-title'), notice.title ?? '');
    setText($('notice-detail'), notice.detail ?? '');
    setText($('notice-next'), notice.next ?? '');
  }
  setText($('announce'), notice ? [notice.title, notice.detail, notice.next].filter(Boolean).join(' ') : state);
}

/** @param {import('./connection.js').Change} change */
function onState({ state, notice, problem, retryMs = 0 }) {
  clearTimeout(explainTimer);
  if (state === 'connected') firstRejection = undefined;
  switch (state) {
    case 'connecting':
      // Keep the notice while polling for a publisher, so that it does not flicker.
      if (document.body.dataset.phase !== 'waiting') setStatus('connecting', 'Connecting', { title: 'Connecting' });
      break;
    case 'connected':
      showHint('');
      if (player.layers.paused) setStatus('paused', 'Sound only', PAUSED);
      else if (player.facts.firstFrameMs === null) {
        setStatus('connected', 'Connected', { title: 'Waiting for the picture' });
        explainTimer = window.setTimeout(explainMissingVideo, FIRST_FRAME_TIMEOUT_MS);
      } else setStatus('playing', 'Live', null);
      break;
    case 'interrupted':
      setStatus('interrupted', 'Interrupted', null);
      showHint('The connection is interrupted. Reconnecting.');
      break;
    case 'waiting':
      setStatus('waiting', 'Waiting', notice ?? {});
      break;
    case 'retrying':
      setStatus('retrying', 'Reconnecting', { ...notice, next: `${notice?.next ?? ''} Next attempt in ${secondsText(retryMs)}.`.trim() });
      break;
    case 'refused':
      firstRejection ??= notice;
      if (access.next(problem)) player.start();
      else drawRefusal(notice?.askToken ? firstRejection : notice);
      break;
    default:
      break;
  }
}

/** @param {Partial<import('./problem.js').Notice>} notice */
function drawRefusal(notice = {}) {
  firstRejection = undefined;
  setStatus('refused', 'Not playing', embedded && notice.askToken ? PRIVATE : notice);
  if (!$('token-form').hidden) $('token').focus();
}

/** @param {string} text "" hides it */
function showHint(text) {
  setText($('hint'), text);
  show($('hint'), text !== '');
}

// ---- missing video --------- --------------------------------------------------

let explainTimer = 0;

/** Shows why there is no video, and repeats until the first frame arrives. */
async function explainMissingVideo() {
  if (player.state !== 'connected' || player.facts.firstFrameMs !== null || player.layers.paused) return;
  await measure();
  const diagnosis = await player.diagnose(); // the gateway also sees the publisher's side
  if (flow && player.state === 'connected' && player.facts.firstFrameMs === null && !player.layers.paused) {
    const notice = diagnosis ?? noticeForMissingVideo(flow, rejectedKinds(player.answer));
    const audioOnly = (flow.audio?.packets ?? 0) > 0 && (flow.video?.packets ?? 0) === 0;
    setStatus('connected', audioOnly ? 'Sound only' : 'Connected', notice);
  }
  explainTimer = window.setTimeout(explainMissingVideo, EXPLAIN_MS);
}

// ---- stall detection ------- ---------------------------------------------------

/** The packet counts at the last poll, and the number of polls for which they have not changed. */
let lastPackets = -1;
let lastVideoPackets = -1;
let pollsWithoutMedia = 0;
let pollsWithoutVideo = 0;
let diagnosing = false;

/**
 * Detects stalled media. The publisher may be gone while the session is healthy, and a frozen frame must not be
 * labelled live.
 */
async function detectStall() {
  const phase = document.body.dataset.phase;
  if (player.state !== 'connected' || (phase !== 'playing' && phase !== 'stalled')) {
    pollsWithoutMedia = pollsWithoutVideo = 0;
    return;
  }
  await measure();
  const videoPackets = flow?.video?.packets ?? 0;
  pollsWithoutVideo = videoPackets === lastVideoPackets ? pollsWithoutVideo + 1 : 0;
  lastVideoPackets = videoPackets;
  const packets = (flow?.video?.packets ?? 0) + (flow?.audio?.packets ?? 0);
  pollsWithoutMedia = packets === lastPackets ? pollsWithoutMedia + 1 : 0;
  lastPackets = packets;
  if (player.state !== 'connected' || document.body.dataset.phase !== phase) return;
  if (pollsWithoutMedia >= STALL_POLLS && phase === 'playing') {
    setStatus('stalled', 'Waiting', {
      title: 'The picture has stopped.',
      detail: 'The publisher has stopped, or has lost its connection.',
      next: 'Playback resumes when the publisher is back.',
    });
  } else if (pollsWithoutVideo === 0 && phase === 'stalled') setStatus('playing', 'Live', null);
  if (pollsWithoutVideo >= STALL_POLLS && pollsWithoutVideo % STALL_POLLS === 0) await explainStall();
}

/** Shows the gateway's diagnosis of stalled video, even if audio continues. */
async function explainStall() {
  if (diagnosing) return;
  diagnosing = true;
  const notice = await player.diagnose();
  diagnosing = false;
  const phase = document.body.dataset.phase;
  if (notice && pollsWithoutVideo > 0 && player.state === 'connected' && (phase === 'playing' || phase === 'stalled')) {
    setStatus('stalled', pollsWithoutMedia > 0 ? 'Waiting' : 'Sound only', notice);
  }
}

// ---- layers ---------------------------------------------------------------------

function onLayers() {
  const shownPaused = document.body.dataset.phase === 'paused';
  if (player.state === 'connected' && player.layers.paused !== shownPaused) onState({ state: 'connected' });
  drawQuality();
}

/** Updates the quality menu's options in place, because the menu may be open. */
function drawQuality() {
  const { announced, current, chosen } = player.layers;
  const menu = $('quality', HTMLSelectElement);
  const items = [{ rid: '', active: true }, ...announced];
  menu.length = items.length;
  items.forEach((item, i) => {
    setText(menu.options[i], item.rid ? layerName(item) : autoText(current));
    Object.assign(menu.options[i], { value: item.rid, disabled: !item.active });
  });
  const rid = chosen || (current?.auto === false ? current.rid : '');
  const index = Math.max(0, items.findIndex((item) => item.rid === rid));
  if (menu.selectedIndex !== index) menu.selectedIndex = index;
  show(menu, announced.length > 1);
}

// ---- statistics -----------------------------------------------------------------

/** @returns {Promise<import('./stats.js').Flow | null>} */
async function measure() {
  const pc = player.pc;
  if (!pc || pc.connectionState === 'closed') return flow;
  const attempt = player.facts.attempts;
  const report = await pc.getStats().catch(() => null);
  if (!report || attempt !== player.facts.attempts) return flow;
  flow = received(report, attempt === measuredAttempt ? previous : null);
  previous = report;
  measuredAttempt = attempt;
  return flow;
}

async function drawStats() {
  if ($('stats').hidden || document.hidden) return;
  player.layers.refresh(); // not awaited: the result is shown next time
  await measure();
  const layer = player.layers.current;
  const v = flow?.video;
  const a = flow?.audio;
  writeRows($('stats-rows'), [
    ['Resolution', sizeText(v)],
    ['Frame rate', v?.fps ? `${Math.round(v.fps)} fps` : '–'],
    ['Video', v ? `${plainText(v.codec)}, ${bitrateText(v.bitrate)}` : 'none'],
    ['Sound', a ? `${plainText(a.codec)}, ${bitrateText(a.bitrate)}` : 'none'],
    ['Layer', plainText(layer && layerText(layer))],
    ['Last change', plainText(layer && causeText(layer))],
    ['Network estimate', bitrateText(layer?.estimate || null)],
    ['Delay behind live', v?.delayMs ? `about ${msText(v.delayMs)}` : '–'],
    ['Jitter buffer', msText(v?.bufferMs)],
    ['Round trip', msText(flow?.rttMs)],
    ['Packet loss', v ? `${percentText(v.loss)} (${v.lost} total)` : '–'],
    ['Repaired', plainText(v?.repaired)],
    ['Frames dropped', plainText(v?.framesDropped)],
    ['Freezes', v ? `${v.freezes} (${msText(v.frozenMs)})` : '–'],
    ['Keyframes', plainText(v?.keyframes)],
    ['First picture after', msText(player.facts.firstFrameMs)],
    ['Transport', plainText(flow?.transport)],
  ]);
}

// ---- controls -------------------------------------------------------------------

/** Starts playback, muted if the browser requires a user gesture for audio. */
async function play() {
  try {
    await video.play();
  } catch (error) {
    if (/** @type {DOMException} */ (error).name !== 'NotAllowedError' || video.muted) return;
    video.muted = true;
    show($('sound'), true);
    await video.play().catch(() => {}); // a tap on the video starts it
  }
}

function drawVolume() {
  const silent = video.muted || video.volume === 0;
  $('mute').setAttribute('aria-pressed', String(silent));
  $('mute').setAttribute('aria-label', silent ? 'Sound on' : 'Mute');
  $input('volume').value = String(video.muted ? 0 : video.volume);
  if (!silent) show($('sound'), false);
}

function unmute() {
  video.muted = false;
  if (video.volume === 0) video.volume = 1;
  show($('sound'), false);
  video.play().catch(() => {}); // it is usually playing already
}

function toggleStats() {
  const open = Boolean($('stats').hidden);
  show($('stats'), open);
  $('stats-toggle').setAttribute('aria-pressed', String(open));
  drawStats();
}

async function toggleFullscreen() {
  const stage = $('stage');
  try {
    if (document.fullscreenElement) await document.exitFullscreen();
    else if (stage.requestFullscreen) await stage.requestFullscreen();
    else video.webkitEnterFullscreen?.();
  } catch {
    // The browser refused, for example in a frame.
  }
}

async function togglePip() {
  try {
    if (document.pictureInPictureElement) await document.exitPictureInPicture();
    else await video.requestPictureInPicture();
  } catch {
    // As above.
  }
}

let controlsTimer = 0;

function showControls() {
  document.body.classList.remove('idle');
  clearTimeout(controlsTimer);
  controlsTimer = window.setTimeout(() => {
    const busy = document.body.dataset.phase !== 'playing' || document.querySelector('.chrome :focus-visible');
    if (!busy) document.body.classList.add('idle');
  }, CONTROLS_HIDE_MS);
}

function addListeners() {
  $('mute').addEventListener('click', () => { if (video.muted || video.volume === 0) unmute(); else video.muted = true; });
  $('volume').addEventListener('input', () => {
    video.volume = Number($input('volume').value);
    video.muted = video.volume === 0;
  });
  video.addEventListener('volumechange', drawVolume);
  $('sound').addEventListener('click', unmute);
  video.addEventListener('click', () => { if (video.paused) play(); });
  $('stats-toggle').addEventListener('click', toggleStats);
  $('quality').addEventListener('change', () => player.layers.choose($select('quality').value));
  $('full').addEventListener('click', toggleFullscreen);
  $('pip').addEventListener('click', togglePip);
  show($('full'), Boolean(document.fullscreenEnabled || video.webkitEnterFullscreen));
  show($('pip'), Boolean(document.pictureInPictureEnabled));
  document.addEventListener('fullscreenchange', () => {
    const on = Boolean(document.fullscreenElement);
    $('full').setAttribute('aria-pressed', String(on));
    $('full').setAttribute('aria-label', on ? 'Leave full screen' : 'Full screen');
  });
  $('again').addEventListener('click', () => player.start());
  $('token-form').addEventListener('submit', async (event) => {
    event.preventDefault();
    const input = $input('token').value;
    $input('token').value = '';
    if (await access.useInput(input)) player.start();
  });
  for (const name of ['pointermove', 'pointerdown', 'keydown', 'focusin']) document.addEventListener(name, showControls);
  document.addEventListener('keydown', (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || event.target instanceof HTMLInputElement) return;
    const action = { m: () => $('mute').click(), f: toggleFullscreen, s: toggleStats, p: togglePip }[event.key];
    if (action) action();
  });
}

// ---- start ------------------------------------------------------------------------

window.sluice = {
  session: player.facts,
  url: endpoint(base, 'whep', room, publication),
  stats: measure,
  raw: async () => [...((await player.pc?.getStats())?.values() ?? [])],
};

document.title = `${room} · Sluice`;
setText($('room'), publication ? `${room} / ${publication}` : room);
addListeners();
player.addEventListener('state', (event) => onState(/** @type {CustomEvent} */ (event).detail));
player.layers.addEventListener('change', onLayers);
access.addEventListener('renewed', (event) => player.refresh(/** @type {CustomEvent<string>} */ (event).detail));
player.addEventListener('media', play);
player.addEventListener('frame', () => {
  if (player.state !== 'connected' || player.layers.paused) return;
  clearTimeout(explainTimer);
  setStatus('playing', 'Live', null);
  showControls();
});
// End the session with the page, and restart it if the page returns from the back/forward cache.
window.addEventListener('pagehide', () => player.stop());
window.addEventListener('pageshow', (event) => { if (event.persisted) player.start(); });
setInterval(drawStats, STATS_MS);
setInterval(detectStall, STATS_MS);
if (query.get('stats') === '1') toggleStats();
video.muted = embedded ? query.get('muted') !== '0' : query.get('muted') === '1';
document.body.classList.toggle('embedded', embedded);
drawVolume();
player.start();
