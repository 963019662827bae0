/**
 * The pages /play/{room} and /embed/{room}. The embedded player starts muted, never prompts for credentials, and has
 * no chat or sharing.
 *
 * Query: ?publication=name plays that one, ?stats=1 opens the statistics, ?muted=1 starts muted, ?autoplay=0 starts
 * paused, ?viewers=0 hides the viewer count, ?fit=0 sends no hints of the player's size, ?mode=webrtc or
 * ?mode=hls allows only that protocol, ?region=name asks for a node in that region,
 * ?latency=auto, lowest or smooth replaces the room's latency, ?from= and ?to= play a stored range.
 * Fragment: #token=… or #invite=… (never in the query: servers log it).
 *
 * Hooks for tests and support. Fields may be added but not removed:
 *   window.sluice.session   Diagnostics (connection.js): t0 (performance.now() at new RTCPeerConnection),
 *                           firstFrameMs (from t0, by requestVideoFrameCallback), presentedFrames,
 *                           answerMs, connectedMs, attempts, state, history
 *   window.sluice.stats()   resolves to the data of the statistics panel, see stats.js
 *   window.sluice.mode      "webrtc" or "hls"
 *   window.sluice.url       endpoint in use
 *   window.sluice.raw()     resolves to an array of the connection's RTCStats objects
 * @module
 */
import { Access } from '../shared/access.js';
import { Credentials } from '../shared/credentials.js';
import { served } from '../client/options.js';
import { loadHLS } from '../client/player/hlsparts.js';
import { Player } from '../client/player/index.js';
import { LATENCIES } from '../client/player/latency.js';
import { persist } from '../client/request.js';
import { PublicationChoice } from './choice.js';
import { Controls } from './controls.js';
import { logFrames } from './framelog.js';
import { serveParent } from './remote.js';
import { ResumingPlayer } from './resumingplayer.js';
import { PlayerStats, hlsFigures } from './stats.js';
import { PlayerStatus, showLinkFault } from './status.js';
import { $, $input, find, parseLocation, setText, setTitle, show } from '../shared/ui.js';

const PRIVATE = { title: 'This stream is not available.', detail: 'It is private, it does not exist, or the link has expired.' };
/** An embed has no form, so it asks again in case the room has become public. The node limits failed requests. */
const PRIVATE_RETRY_MS = 30000;

const embedded = /\/embed\/[^/]+$/.test(location.pathname);
const { base, room, query } = parseLocation(embedded ? 'embed' : 'play');
const video = $('video', HTMLVideoElement);
video.muted = embedded ? query.get('muted') !== '0' : query.get('muted') === '1';

// Any site can frame the embedded player, so it uses only what its own URL carries.
const credentials = new Credentials(embedded ? '' : `play:${room}`);
// A public room refuses a bad token but plays without one.
const access = new Access(base, room, credentials, [credentials.adminToken, '']);
/** The token of the latest offer or renewal. */
let token = '';
/** @type {import('../client/problem.js').Notice | undefined} why the first credential failed; shown if the others fail too */
let firstRejection;

const mode = /** @type {const} */ (['webrtc', 'hls']).find((name) => name === query.get('mode'));
const latency = LATENCIES.find((name) => name === query.get('latency'));
const publication = mode === 'hls' ? '' : query.get('publication') ?? '';
/** @returns {Promise<string>} */
const getToken = async () => {
  if (player.state === 'paused' && credentials.invite && !token) throw new Error('an invite is not redeemed only for the poster');
  token = await access.token();
  return token;
};
served.hlsjs = find(document, 'meta[name=hlsjs]', HTMLMetaElement).content;
const range = linkedRange();
if (mode === 'hls' || range.from) await loadHLS();
const player = new (embedded ? Player : ResumingPlayer)({
  server: base, room, token: getToken, video, publication, mode, latency, region: query.get('region') ?? '', fit: query.get('fit') !== '0', autoplay: query.get('autoplay') !== '0',
  ...range,
});
const { diagnostics } = player;
logFrames(diagnostics.facts);
let connected = false;
let privateRetry = 0;
let hasTimeline = false; // its controls are loaded only for a room with a stored past
const stats = new PlayerStats(diagnostics);
const status = new PlayerStatus(player);
new Controls(player, video);
const choice = new PublicationChoice(publication, status, mode === 'hls');
// The rest is loaded once the gateway has responded, so that it does not delay the first frame.
const later = new Promise((resolve) => {
  player.addEventListener('statechange', () => { if (diagnostics.state !== 'connecting') resolve(undefined); });
  if (player.state === 'paused') resolve(undefined);
}).then(() => {
  loadHLS(); // after an upgrade, the gateway no longer has this page's files
  return persist(() => import('./later.js'));
});
const playerRoom = embedded ? null : later.then(({ PlayerRoom }) => new PlayerRoom(base, room, choice, player));

/** Returns the valid times in the link, and reports the others. @returns {{from?: Date, to?: Date}} */
function linkedRange() {
  const [from, to] = ['from', 'to'].map((name) => new Date(query.get(name)?.replace(' ', '+') ?? NaN)); // an unescaped offset
  const hasStart = !Number.isNaN(from.getTime());
  if (query.has('from') && !hasStart) showLinkFault('The start time in this link is invalid, so it is ignored.');
  if (!hasStart || publication || mode === 'webrtc') return {};
  if (to > from) return { from, to };
  if (query.has('to')) showLinkFault('The end time in this link is invalid, so it is ignored.');
  return { from };
}

function onTimeline() {
  if (!hasTimeline && (player.spans.length > 0 || player.behind)) {
    hasTimeline = true;
    later.then(({ Timeline }) => {
      new Timeline(player, embedded, range.from);
      status.enableReplay();
    });
  }
  drawMode();
  const address = new URL(location.href);
  if (diagnostics.clip || !address.searchParams.has('from')) return;
  for (const name of ['from', 'to']) address.searchParams.delete(name); // the viewer has left that range
  history.replaceState(history.state, '', address);
}

function onState() {
  const { state, notice, error } = player;
  const wasConnected = connected;
  clearTimeout(privateRetry);
  connected = diagnostics.state === 'connected';
  drawMode();
  if ((connected && !wasConnected) || state === 'waiting') {
    firstRejection = undefined;
    onAccepted(error?.publications ?? [], (error ?? diagnostics).anonymous);
  }
  if (state !== 'failed') return;
  firstRejection ??= notice ?? undefined;
  if (access.next(error ?? undefined)) {
    player.play();
    return;
  }
  /** @type {Partial<import('../client/problem.js').Notice>} */
  const refusal = (notice?.askToken ? firstRejection : notice) ?? {};
  firstRejection = undefined;
  status.showRefusal(embedded && refusal.askToken ? PRIVATE : refusal);
  if (notice?.askToken) playerRoom?.then((inRoom) => inRoom.leave());
  if (embedded && error?.problem === 'unauthorized') privateRetry = window.setTimeout(tryAgain, PRIVATE_RETRY_MS);
}

/** After a refusal, every credential gets another chance. */
function tryAgain() {
  if (player.state === 'failed') access.restart();
  player.play();
}

/**
 * Runs when the gateway has accepted the token.
 * @param {string[]} live the publications that the gateway named in place of a program
 * @param {boolean} anonymous the viewer was admitted only because the room is public
 */
async function onAccepted(live, anonymous) {
  const inRoom = await playerRoom;
  if (player.protocol === 'hls' && connected && !player.behind && !player.captions) inRoom?.assumeLargeAudience();
  if (!inRoom?.known) choice.update(live.map((name) => ({ publication: name })), '');
  if (anonymous && !token) inRoom?.enterAnonymously();
  else inRoom?.enter(token, live.length > 0);
}

/** Plays the selected publication by WebRTC. */
function onChoice() {
  const address = new URL(location.href);
  if (choice.selected) address.searchParams.set('publication', choice.selected);
  else address.searchParams.delete('publication');
  history.replaceState(history.state, '', address);
  drawTitle();
  player.selectPublication(choice.selected);
}

/** Also gives up the frame's invite, whose next renewal would displace the token. @param {string} value */
function replaceToken(value) {
  player.setToken(value); // throws for any other type
  credentials.forgetInvite();
  access.useToken(value);
}

function drawMode() {
  const hls = player.protocol === 'hls' && !player.behind;
  if (!hls && document.activeElement === $('low-latency')) $('pause').focus();
  show($('mode'), hls);
  show($('low-latency'), hls && mode !== 'hls' && 'RTCPeerConnection' in window && !player.captions);
  show($('captions'), (player.info.captions !== '' || player.captions) && mode !== 'webrtc' && !choice.selected);
  $('captions').ariaPressed = String(player.captions);
}

function drawTitle() {
  const title = player.info.title || room;
  document.body.classList.toggle('titled', player.info.title !== '');
  setTitle(title);
  setText($('room-name'), title);
  setText($('room-publication'), choice.selected && ` / ${choice.selected}`);
}

window.sluice = {
  session: diagnostics.facts,
  get mode() { return player.protocol; },
  get url() { return diagnostics.url; },
  stats: async () => (diagnostics.hls ? hlsFigures(diagnostics.hls) : stats.measure()),
  raw: async () => [...((await player.getStats())?.values() ?? [])],
};

player.addEventListener('statechange', onState);
player.addEventListener('timelinechange', onTimeline);
player.addEventListener('infochange', () => {
  const { audience } = player.info;
  drawTitle();
  drawMode();
  if (audience > 0) playerRoom?.then((inRoom) => inRoom.setViewers(audience));
});
choice.addEventListener('change', onChoice);
$('low-latency').addEventListener('click', onChoice);
access.addEventListener('renewed', (event) => {
  token = /** @type {CustomEvent<string>} */ (event).detail;
  player.setToken(getToken);
  playerRoom?.then((inRoom) => inRoom.enter(token, false));
});
$('captions').addEventListener('click', async () => {
  await loadHLS();
  player.captions = !player.captions;
});
$('again').addEventListener('click', tryAgain);
$('token-form').addEventListener('submit', (event) => {
  event.preventDefault();
  access.useInput($input('token').value);
  $input('token').value = '';
  if (player.state !== 'paused') player.play();
});

drawTitle();
onTimeline();
document.body.classList.toggle('embedded', embedded);
document.body.classList.toggle('no-viewers', query.get('viewers') === '0');
if (query.get('stats') === '1') stats.toggle();
if (embedded) serveParent(player, video, replaceToken);
