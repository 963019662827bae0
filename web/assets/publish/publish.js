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
/** @import { Kind } from './source.js' */
import { newDiagnostics } from '../client/connection.js';
import { endpoint } from '../client/options.js';
import { Publisher } from '../client/publisher/index.js';
import { sendableCodecs } from '../client/publisher/whip.js';
import { Access } from '../shared/access.js';
import { AdminAPI } from '../shared/adminapi.js';
import { NONE } from '../shared/capture.js';
import { Credentials, spareKey } from '../shared/credentials.js';
import { followLevel, streamOf } from '../shared/deviceview.js';
import { InviteDialog, canInvite } from '../shared/invites.js';
import { pageLink } from '../shared/links.js';
import { SoleTab } from '../shared/soletab.js';
import { $, $input, $select, NAME, copyOnClick, find, parseLocation, setText, setTitle, show } from '../shared/ui.js';
import { onSingleClick } from '../shared/widgets.js';
import { PublisherRoom } from './room.js';
import { Source } from './source.js';
import { drawStats, measure } from './stats.js';
import { SCREEN_SOUND, choose, draw, failedDevice } from './view.js';

const STATS_MS = 1000;
const MAIN = 'main'; // the publication of a publisher that names none
const TAKEN = { title: 'Another tab is on air in place of this one.', detail: '', next: 'To send from here, go live again.' };

const { base, room, query } = parseLocation('publish');
const credentials = new Credentials(`publish:${room}`);
const fromAdmin = [credentials.adminToken, spareKey(room).value || credentials.adminToken];
const access = new Access(base, room, credentials, credentials.token || credentials.invite ? [] : fromAdmin);
const inRoom = new PublisherRoom(base, room, update);
const soleTab = new SoleTab(onTakenByTab);
const api = new AdminAPI(base, () => credentials.userToken);
const source = sourceInLink();
const { devices } = source;

/** @type {Publisher | null} the latest one, which may have ended */
let publisher = null;
/** @type {import('../client/problem.js').Notice | null} */
let warning = null;
/** Whether the publisher has sent video. It then never stops doing so, because viewers would keep the last picture. */
let sendsVideo = false;
let liveSince = 0;
let latestToken = '';
let lastInput = credentials.token; // the token or password that the current token came from

const isRunning = () => publisher !== null && publisher.state !== 'failed' && publisher.state !== 'closed';

async function getToken() {
  latestToken = await access.token();
  if (publisher?.state === 'live') inRoom.enter(latestToken); // a renewal
  return latestToken;
}

// ---- the link ---------------------------------------------------------------------

/** @param {string} name @returns {number} a positive one, or 0 */
function numberInLink(name) {
  return Math.max(0, Math.round(Number(query.get(name)) || 0));
}

function sourceInLink() {
  const kind = /** @type {const} */ (['screen', 'none']).find((name) => name === query.get('video')) ?? 'camera';
  const size = { width: numberInLink('width'), height: numberInLink('height') };
  const format = { id: '', ...(size.width && size.height ? size : { width: 1280, height: 720 }), fps: numberInLink('fps') || 30 };
  return new Source(kind, format, query.get('audio') === '0' ? NONE : '', room);
}

function readQuery() {
  for (const name of sendableCodecs()) $('codec').append(new Option(name, name));
  const codec = (query.get('codec') ?? '').toUpperCase();
  if (codec) choose($select('codec'), codec, codec);
  const bitrate = numberInLink('bitrate');
  if (bitrate) choose($select('bitrate'), String(bitrate), `${bitrate} kbit/s`);
  $input('simulcast').checked = query.get('simulcast') === '1';
  $input('publication').value = query.get('publication') ?? '';
  $input('token').value = credentials.token;
  $('more', HTMLDetailsElement).open = $input('publication').value !== '' || credentials.token !== '';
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
  const me = token ? await api.awaitMe(room) : null;
  if (token === credentials.userToken) show($('invite'), canInvite(me?.grants ?? []));
}

function drawLink() {
  setText($('play-link'), playLink());
  $('open-link', HTMLAnchorElement).href = playLink();
}

// ---- publishing -------------------------------------------------------------------------

function streamToSend() {
  sendsVideo ||= source.kind !== 'none';
  return streamOf(source.sound, sendsVideo ? devices.picture(source.kind === 'screen' ? 'screen' : 'camera') : null);
}

/** Passes the source on to the publisher, and draws both. It follows every change of either. */
function update() {
  if (isRunning() && source.kind === 'screen' && !source.video.track) publisher?.close(); // by the browser's own button
  if (publisher && isRunning()) {
    // A later session takes these if this one is just ending.
    publisher.setStream(streamToSend()).catch(() => {});
    publisher.setMaxFramerate(source.video.setting.fps ?? 0).catch(() => {});
  } else {
    sendsVideo = false;
    liveSince = 0;
  }
  const connection = publisher?.diagnostics.state ?? 'idle';
  const phase = isRunning() && connection === 'idle' ? 'connecting' : connection;
  if (publisher) publisher.diagnostics.facts.state = phase;
  const mute = isRunning() ? inRoom.noticeOfMute(publicationName() || MAIN) : null;
  draw({ source, phase, isRunning: isRunning(), sendsVideo, warning: warning ?? mute });
}

function onTakenByTab() {
  if (!isRunning()) return;
  publisher?.close();
  warning = TAKEN;
  update();
}

/** @param {Publisher} current */
function onState(current) {
  const { state, notice, error } = current;
  if (state === 'failed' && access.next(error ?? undefined)) {
    current.setToken(getToken);
    return;
  }
  if (state === 'live' && !liveSince) {
    liveSince = Date.now();
    show($('link-note'), Boolean(latestToken || credentials.invite)); // a room that anyone may publish to is not private
    drawInvite();
  }
  if (state === 'live') {
    inRoom.enter(latestToken);
    soleTab.hold(room, publicationName() || MAIN);
  }
  if (state !== 'connecting') warning = notice; // the reason for a retry stays during the attempt
  update();
}

async function start() {
  if (!$input('publication').checkValidity()) {
    $('more', HTMLDetailsElement).open = true;
    $input('publication').reportValidity();
    return;
  }
  if (source.kind === 'screen' && !source.video.track && !await source.switchTo('screen', true)) return;
  if (isRunning() || !source.isReady) return;
  if ($input('token').value !== lastInput) {
    lastInput = $input('token').value;
    access.useInput(lastInput);
  }
  publisher?.close();
  const current = new Publisher({
    server: base,
    room,
    publication: publicationName(),
    token: getToken,
    stream: streamToSend(),
    codec: $select('codec').value,
    maxBitrate: Number($select('bitrate').value) * 1000,
    maxFramerate: source.video.setting.fps,
    simulcast: $input('simulcast').checked,
    stereo: source.kind === 'screen',
    upright: true,
  });
  publisher = current;
  warning = null;
  window.sluice.session = current.diagnostics.facts;
  current.addEventListener('statechange', () => onState(current));
  update();
}

/** Repeats the request that has failed. */
function retryDevice() {
  const device = failedDevice(source);
  if (!device?.failure) return;
  const { name, failure: { setting } } = device;
  const isSwitch = name === 'screen' ? !device.track : name === 'camera' && source.kind !== 'camera';
  if (isSwitch) source.switchTo(name === 'screen' ? name : 'camera', true);
  else devices.choose(name, setting);
}

// ---- start ----------------------------------------------------------------------------------

function listenToSettings() {
  /** @param {string} id @param {(value: string) => void} action */
  const onChange = (id, action) => $(id).addEventListener('change', () => action($select(id).value));
  $('source').addEventListener('change', () => source.switchTo(/** @type {Kind} */ (find($('source'), ':checked', HTMLInputElement).value), isRunning()));
  onChange('camera', (id) => devices.choose('camera', { id }));
  onChange('microphone', (id) => { if (id !== SCREEN_SOUND) source.chooseMicrophone(id); });
  onChange('size', (size) => {
    const [width, height] = size.split('x').map(Number);
    devices.choose(source.video.name, { width, height });
  });
  onChange('fps', (fps) => devices.choose(source.video.name, { fps: Number(fps) }));
  onChange('bitrate', (kbps) => publisher?.setMaxBitrate(Number(kbps) * 1000).catch(() => {})); // the next session uses the new value anyway
  $('settings').addEventListener('submit', (event) => event.preventDefault());
  $('publication').addEventListener('input', drawLink);
}

function listenToButtons() {
  onSingleClick($('start'), start);
  onSingleClick($('stop'), () => publisher?.close());
  for (const id of ['retry-media', 'retry-device']) $(id).addEventListener('click', retryDevice);
  $('mute-mic').addEventListener('click', () => devices.setPaused('microphone', !source.isMuted));
  $('mute-cam').addEventListener('click', () => source.hide(!source.isHidden));
  $('enter-token').addEventListener('click', () => {
    $('more', HTMLDetailsElement).open = true;
    $('token').focus();
    $input('token').select();
  });
  copyOnClick($('copy-link'), playLink);
  $('invite').addEventListener('click', () => new InviteDialog({ api, base, room, pages: ['play', 'embed'], viewOnly: true, publication: publicationName() }).open());
}

window.sluice = {
  session: newDiagnostics(),
  get url() { return endpoint(base, 'whip', room, publicationName()); },
  stats: () => measure(publisher),
  raw: async () => [...((await publisher?.getStats())?.values() ?? [])],
};

setTitle(`Publish ${room}`);
setText($('room'), room);
readQuery();
listenToSettings();
listenToButtons();
devices.addEventListener('change', update);
access.addEventListener('renewed', () => { if (isRunning()) publisher?.setToken(getToken); });
drawLink();
drawInvite();
setInterval(() => drawStats(publisher, inRoom.audience, liveSince), STATS_MS);
followLevel(() => source.sound);
await source.open();
if (query.get('auto') === '1') start();
