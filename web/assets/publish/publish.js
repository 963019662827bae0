/**
 * The /publish/{room} page.
 *
 * Query: ?codec=h264|vp8|vp9|av1, ?video=camera|screen|none, ?audio=0|1, ?width= and ?height= (pixels), ?fps=,
 * ?bitrate= (kbit/s), ?publication=name, ?simulcast=1, ?auto=1 (goes live immediately). Fragment: #token=… or
 * #invite=…. Without either, the page uses the token of /admin.
 *
 * window.sluice has the same hooks as in play.js; stats() describes the outgoing media.
 * @module
 */
import { Access } from '../shared/access.js';
import { AdminAPI } from '../shared/adminapi.js';
import { INSECURE, LevelMeter, canCapture, canShareScreen, changeCapture, noticeForCapture } from '../client/publisher/capture.js';
import { Credentials, spareKey } from '../shared/credentials.js';
import { InviteDialog, canInvite } from '../shared/invites.js';
import { demandText, layerName } from '../client/layers.js';
import { sent } from '../client/stats.js';
import { bitrateText, msText, percentText, plainText, sizeText } from '../client/format.js';
import { endpoint } from '../client/options.js';
import { pageLink } from '../shared/links.js';
import { $, $button, $input, $select, NAME, copyOnClick, find, parseLocation, setText, setTitle, show, writeRows } from '../shared/ui.js';
import { newDiagnostics, note } from '../client/connection.js';
import { Publisher } from '../client/publisher/index.js';
import { sendableCodecs } from '../client/publisher/whip.js';
import { PublisherRoom } from './room.js';

const STATS_MS = 1000;
const LEVEL_MS = 66;

const { base, room, query } = parseLocation('publish');
const credentials = new Credentials(`publish:${room}`);
const fromAdmin = [credentials.adminToken, spareKey(room).value || credentials.adminToken];
const access = new Access(base, room, credentials, credentials.token || credentials.invite ? [] : fromAdmin);
const inRoom = new PublisherRoom(base, room);
let latestToken = '';
const getToken = async () => {
  latestToken = await access.token();
  if (publisher?.state === 'live') inRoom.enter(latestToken); // a renewal
  return latestToken;
};
const api = new AdminAPI(base, () => credentials.userToken);
let lastInput = credentials.token; // the token or password that the current token came from
const level = new LevelMeter();
const video = $('video', HTMLVideoElement);

/** @type {MediaStream | null} */
let stream = null;
/** @type {Publisher | null} */
let publisher = null;
let facts = newDiagnostics();
let captureGeneration = 0;
let pendingCaptures = 0; // identifies the latest capture attempt
let liveSince = 0;
/** @type {{pc: RTCPeerConnection, report: RTCStatsReport} | null} */
let previous = null;

// ---- settings ---------------------------------------------------------------------

/** @returns {import('../client/publisher/capture.js').CaptureOptions} */
function captureOptions() {
  const [width, height] = $select('size').value.split('x').map(Number);
  return {
    source: /** @type {import('../client/publisher/capture.js').CaptureOptions['source']} */ (find($('source'), ':checked', HTMLInputElement).value),
    audio: $select('microphone').value !== 'off',
    cameraId: $select('camera').value,
    microphoneId: $select('microphone').value === 'off' ? '' : $select('microphone').value,
    width,
    height,
    fps: Number($select('fps').value),
  };
}

/** Selects a value, adding it when the list lacks it. @param {HTMLSelectElement} select @param {string} value @param {string} text */
function choose(select, value, text) {
  if (![...select.options].some((option) => option.value === value)) select.append(new Option(text, value));
  select.value = value;
}

function readQuery() {
  for (const name of sendableCodecs()) $('codec').append(new Option(name, name));
  fill($select('camera'), [], 'Default camera');
  fill($select('microphone'), [], 'Default microphone');
  const codec = (query.get('codec') ?? '').toUpperCase();
  if (codec) choose($select('codec'), codec, codec);
  const source = query.get('video') ?? '';
  if (['camera', 'screen', 'none'].includes(source)) find($('source'), `input[value=${source}]`, HTMLInputElement).checked = true;
  if (query.get('audio') === '0') $select('microphone').value = 'off';
  /** @param {string} name */
  const number = (name) => Math.round(Number(query.get(name)) || 0);
  if (number('width') > 0 && number('height') > 0) {
    choose($select('size'), `${number('width')}x${number('height')}`, `${number('width')} × ${number('height')}`);
  }
  if (number('fps') > 0) choose($select('fps'), String(number('fps')), `${number('fps')} fps`);
  if (number('bitrate') > 0) choose($select('bitrate'), String(number('bitrate')), `${number('bitrate')} kbit/s`);
  $input('simulcast').checked = query.get('simulcast') === '1';
  $input('publication').value = query.get('publication') ?? '';
  $input('token').value = credentials.token;
  $('more', HTMLDetailsElement).open = $input('publication').value !== '' || credentials.token !== '';
}

/** @param {HTMLSelectElement} select @param {MediaDeviceInfo[]} devices @param {string} defaultLabel */
function fill(select, devices, defaultLabel) {
  const chosen = select.value;
  const options = [new Option(defaultLabel, ''), ...devices.map((device, i) => new Option(device.label || `${defaultLabel} ${i + 1}`, device.deviceId))];
  if (select.id === 'microphone') options.push(new Option('No sound', 'off'));
  select.replaceChildren(...options);
  if (options.some((option) => option.value === chosen)) select.value = chosen;
}

/** Fills the device menus. Browsers provide labels only after the user has granted access. */
async function listDevices() {
  const devices = (await navigator.mediaDevices.enumerateDevices().catch(() => [])).filter((d) => d.deviceId && d.deviceId !== 'default');
  fill($select('camera'), devices.filter((d) => d.kind === 'videoinput'), 'Default camera');
  fill($select('microphone'), devices.filter((d) => d.kind === 'audioinput'), 'Default microphone');
}

function publicationName() {
  const name = $input('publication').value.trim();
  return NAME.test(name) ? name : '';
}

function playLink() {
  return pageLink(base, 'play', room, { publication: publicationName() });
}

/** Offers invites if the token may create them. */
async function drawInvite() {
  const token = credentials.userToken;
  const me = token ? await api.me(room) : null;
  if (token === credentials.userToken) show($('invite'), canInvite(me?.grants ?? []));
}

function drawLink() {
  setText($('play-link'), playLink());
  $('open-link', HTMLAnchorElement).href = playLink();
}

// ---- status -------------------------------------------------------------------------

/** @type {Record<string, [string, string]>} */
const PILLS = {
  idle: ['Off air', 'quiet'],
  connecting: ['Connecting', 'quiet'],
  connected: ['On air', 'live'],
  interrupted: ['Interrupted', 'warn'],
  waiting: ['Waiting', 'warn'],
  retrying: ['Reconnecting', 'warn'],
  refused: ['Off air', 'bad'],
  stopped: ['Off air', 'quiet'],
};

/** @param {string} state */
function drawState(state) {
  const [text, tone] = PILLS[state] ?? PILLS.idle;
  const running = ['connecting', 'connected', 'interrupted', 'waiting', 'retrying'].includes(state);
  document.body.dataset.phase = state;
  facts.state = state;
  $('pill').dataset.tone = tone;
  setText($('state'), text);
  show($('start'), !running);
  show($('stop'), running);
  show($('live-badge'), state === 'connected');
  for (const id of ['codec', 'simulcast', 'publication', 'token']) $(id).toggleAttribute('disabled', running);
  const hasStream = stream !== null || captureOptions().source === 'screen';
  $button('start').disabled = !hasStream;
  setText($('start'), captureOptions().source === 'screen' && !stream ? 'Choose a screen and go live' : 'Go live');
  setText($('announce'), text);
}

/** @param {Partial<import('../client/problem.js').Notice> | null} notice null hides the warning */
function showWarning(notice) {
  show($('trouble'), notice !== null);
  show($('enter-token'), Boolean(notice?.askToken));
  setText($('trouble-title'), notice?.title ?? '');
  setText($('trouble-detail'), notice?.detail ?? '');
  setText($('trouble-next'), notice?.next ?? '');
  if (notice) setText($('announce'), [notice.title, notice.detail, notice.next].filter(Boolean).join(' '));
}

/** @param {Partial<import('../client/problem.js').Notice> | null} notice null shows the preview @param {boolean} [canRetry] shows the retry button */
function showPlaceholder(notice, canRetry = false) {
  show($('placeholder'), notice !== null);
  setText($('notice-title'), notice?.title ?? '');
  setText($('notice-detail'), notice?.detail ?? '');
  setText($('notice-next'), notice?.next ?? '');
  show($('retry-media'), canRetry);
  if (notice) setText($('announce'), [notice.title, notice.detail, notice.next].filter(Boolean).join(' '));
}

/** @param {Publisher} current */
function onState(current) {
  const { state, notice, error } = current;
  if (state === 'failed' && access.next(error ?? undefined)) {
    current.setToken(getToken);
    return;
  }
  if (state === 'live') {
    show($('link-note'), Boolean(latestToken || credentials.invite)); // a room that anyone may publish to is not private
    inRoom.enter(latestToken);
    liveSince ||= Date.now();
  } else if (state === 'failed') liveSince = 0;
  drawState(current.diagnostics.state);
  if (state !== 'connecting') showWarning(notice); // the reason for a retry stays during the attempt
}

// ---- capture --------------------------------------------------------------------------

/** Captures again after a change of settings, and passes the new tracks to a live session. */
async function recapture() {
  const generation = ++captureGeneration;
  const options = captureOptions();
  if (!canCapture() || (options.source === 'screen' && !canShareScreen())) {
    showPlaceholder(canCapture() ? { title: 'This browser cannot share its screen.', detail: '', next: 'Choose the camera, or use a computer.' } : INSECURE);
    return false;
  }
  if (options.source === 'none' && !options.audio) {
    release();
    showPlaceholder({ title: 'Nothing to send.', detail: '', next: 'Choose a microphone or a picture.' });
    return false;
  }
  let result;
  pendingCaptures++;
  try {
    result = await changeCapture(options, stream).finally(() => pendingCaptures--);
  } catch (error) {
    note(facts, 'capture', String(error));
    if (generation !== captureGeneration) return false;
    if (stream?.getVideoTracks()[0]?.readyState === 'ended') onEnded();
    if (!publisher) release();
    showPlaceholder(noticeForCapture(error, options.source), options.source !== 'screen');
    return false;
  }
  if (generation !== captureGeneration) { // superseded by a later call
    for (const track of result.stream.getTracks()) track.stop();
    return false;
  }
  await useStream(result.stream, options.source);
  if (result.error) showPlaceholder(noticeForCapture(result.error, options.source), true);
  return !result.error;
}

/** @param {MediaStream} newStream @param {string} source */
async function useStream(newStream, source) {
  const old = stream;
  stream = newStream;
  video.srcObject = newStream;
  video.play().catch(() => {}); // muted video plays without a user gesture
  $('preview').dataset.kind = source;
  showPlaceholder(newStream.getVideoTracks().length ? null : { title: 'Sound only', detail: 'No picture is sent.' });
  level.listen(newStream);
  applyMutes();
  await publisher?.setStream(newStream);
  for (const track of old?.getTracks() ?? []) track.stop();
  newStream.getVideoTracks()[0]?.addEventListener('ended', () => {
    if (stream === newStream && pendingCaptures === 0) onEnded(); // iOS ends a camera when another opens
  });
  listDevices();
}

/** Handles the user ending the screen share in the browser's UI, or unplugging the camera. */
function onEnded() {
  const screen = captureOptions().source === 'screen';
  stop();
  release();
  showPlaceholder(screen
    ? { title: 'The screen is no longer shared.', detail: '', next: 'Press the button to share again.' }
    : { title: 'The camera was disconnected.', detail: '', next: 'Plug it in and try again.' }, !screen);
  drawState('idle');
}

function release() {
  for (const track of stream?.getTracks() ?? []) track.stop();
  stream = null;
  video.srcObject = null;
  level.listen(null);
}

function applyMutes() {
  const pairs = [['mute-mic', 'audio', 'Mute', 'No microphone'], ['mute-cam', 'video', 'Hide picture', 'No picture']];
  for (const [id, kind, label, missing] of pairs) {
    const off = $(id).getAttribute('aria-pressed') === 'true';
    const tracks = stream?.getTracks().filter((track) => track.kind === kind) ?? [];
    for (const track of tracks) track.enabled = !off;
    $button(id).disabled = tracks.length === 0;
    setText(find($(id), '.label'), tracks.length === 0 ? missing : label);
  }
}

// ---- publishing -------------------------------------------------------------------------

async function start() {
  showWarning(null);
  if (!$input('publication').checkValidity()) {
    $('more', HTMLDetailsElement).open = true;
    $input('publication').reportValidity();
    return;
  }
  if ($input('token').value !== lastInput) {
    lastInput = $input('token').value;
    await access.useInput(lastInput);
    drawInvite();
  }
  const ended = !stream || stream.getTracks().every((track) => track.readyState === 'ended');
  if (ended && !(await recapture())) return;
  publisher?.close();
  const current = new Publisher({
    server: base,
    room,
    publication: publicationName(),
    token: getToken,
    stream: /** @type {MediaStream} */ (stream),
    codec: $select('codec').value,
    maxBitrate: Number($select('bitrate').value) * 1000,
    maxFramerate: captureOptions().fps,
    simulcast: $input('simulcast').checked,
    stereo: captureOptions().source === 'screen',
    upright: true,
  });
  publisher = current;
  facts = current.diagnostics.facts;
  window.sluice.session = facts;
  current.addEventListener('statechange', () => onState(current));
}

function stop() {
  publisher?.close();
  publisher = null;
  liveSince = 0;
  showWarning(null);
  drawState('stopped');
  drawStats();
}

// ---- statistics ---------------------------------------------------------------------------

/** @returns {Promise<import('../client/stats.js').SentFlow | null>} */
async function measure() {
  const pc = publisher?.diagnostics.pc;
  if (!pc || pc.connectionState === 'closed') return null;
  const report = await pc.getStats().catch(() => null);
  if (!report) return null;
  const flow = sent(report, previous?.pc === pc ? previous.report : null);
  previous = { pc, report };
  return flow;
}

/** @type {Record<string, string>} */
const LIMITS = { none: 'none', bandwidth: 'network', cpu: 'processor', other: 'other' };

async function drawStats() {
  if (document.hidden) return;
  const flow = await measure();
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
    ['Viewers need', demandText(demand?.rid === null && inRoom.audience > 0 ? null : demand, v?.layers ?? [])], // demand lags behind the audience
    ['Sound', a ? `${plainText(a.codec)}, ${bitrateText(a.bitrate)}` : '–'],
    ['Round trip', msText(flow?.rttMs)],
    ['Loss reported', percentText(v?.loss ?? a?.loss)],
    ['Quality limited by', v ? LIMITS[v.limited ?? ''] ?? '–' : '–'],
    ['Keyframes', v ? `${v.keyframes} (${v.keyframeRequests} requested)` : '–'],
    ['Network estimate', bitrateText(flow?.availableBitrate)],
    ['Transport', plainText(flow?.transport)],
  ]);
  if (liveSince) {
    const seconds = Math.floor((Date.now() - liveSince) / 1000);
    /** @param {number} n */
    const pad = (n) => String(n).padStart(2, '0');
    const hours = Math.floor(seconds / 3600);
    const minutes = Math.floor(seconds / 60) % 60;
    setText($('clock'), `${hours ? `${hours}:${pad(minutes)}` : minutes}:${pad(seconds % 60)}`);
  }
}

function drawLevel() {
  if (document.hidden) return;
  const value = level.now();
  $('level').style.clipPath = `inset(0 ${(100 - 100 * value).toFixed(1)}% 0 0)`;
  $('meter').setAttribute('aria-valuenow', String(Math.round(value * 100)));
}

// ---- start ----------------------------------------------------------------------------------

function addListeners() {
  $('start').addEventListener('click', start);
  $('stop').addEventListener('click', stop);
  $('retry-media').addEventListener('click', async () => { if (await recapture()) drawState('idle'); });
  $('enter-token').addEventListener('click', () => {
    $('more', HTMLDetailsElement).open = true;
    $('token').focus();
    $input('token').select();
  });
  $('settings').addEventListener('submit', (event) => event.preventDefault());
  for (const id of ['mute-mic', 'mute-cam']) {
    $(id).addEventListener('click', () => {
      $(id).setAttribute('aria-pressed', String($(id).getAttribute('aria-pressed') !== 'true'));
      applyMutes();
    });
  }
  for (const id of ['camera', 'microphone', 'size', 'fps', 'source']) $(id).addEventListener('change', onSettings);
  $('bitrate').addEventListener('change', () => publisher?.setMaxBitrate(Number($select('bitrate').value) * 1000).catch(() => {})); // the next session uses the new value anyway
  $('publication').addEventListener('input', drawLink);
  copyOnClick($('copy-link'), playLink);
  $('invite').addEventListener('click', () => new InviteDialog({ api, base, room, pages: ['play', 'embed'], viewOnly: true, publication: publicationName() }).open());
  access.addEventListener('renewed', () => { if (publisher?.state !== 'failed') publisher?.setToken(getToken); });
  window.addEventListener('pageshow', (event) => { if (event.persisted) stop(); });
  navigator.mediaDevices?.addEventListener?.('devicechange', listDevices);
}

async function onSettings() {
  const options = captureOptions();
  show($('camera-field'), options.source === 'camera');
  if (options.source === 'screen' && !publisher) {
    // Capture the screen only when the user goes live, because browsers require that click.
    captureGeneration++;
    release();
    showPlaceholder({ title: 'Share a screen, a window or a tab.', detail: 'You choose which one when you go live.', next: '' });
  } else await recapture();
  if (!publisher) drawState('idle');
}

window.sluice = {
  session: facts,
  url: endpoint(base, 'whip', room, publicationName()),
  stats: measure,
  raw: async () => [...((await publisher?.getStats())?.values() ?? [])],
};

setTitle(`Publish ${room}`);
setText($('room'), room);
readQuery();
addListeners();
drawLink();
drawInvite();
drawState('idle');
drawStats();
setInterval(drawStats, STATS_MS);
setInterval(drawLevel, LEVEL_MS);
await onSettings();
if (query.get('auto') === '1') start();
