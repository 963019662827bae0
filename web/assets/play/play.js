/**
 * The pages /play/{room} and /embed/{room}. The embedded player starts muted, never prompts for credentials, and has
 * no chat or sharing.
 *
 * Query: ?publication=name plays that one, ?stats=1 opens the statistics, ?muted=1 starts muted, ?autoplay=0 starts
 * paused, ?viewers=0 hides the viewer count, ?fit=0 sends no hints of the player's size, ?mode=webrtc or
 * ?mode=hls allows only that protocol, ?region=name asks for a node in that region.
 * Fragment: #token=… or #invite=… (never in the query: servers log it).
 *
 * Hooks for tests and support. Fields may be added but not removed:
 *   window.sluice.session   Diagnostics (connection.js): t0 (performance.now() at new RTCPeerConnection),
 *                           firstFrameMs (from t0, by requestVideoFrameCallback), presentedFrames,
 *                           answerMs, connectedMs, attempts, state, history
 *   window.sluice.stats()   resolves to the data of the statistics panel, see stats.js and hlsplayer.js
 *   window.sluice.mode      "webrtc" or "hls"
 *   window.sluice.url       endpoint in use
 *   window.sluice.raw()     resolves to an array of the connection's RTCStats objects
 * @module
 */
import { Access } from '../shared/access.js';
import { Credentials } from '../shared/credentials.js';
import { Playback } from '../client/player/playback.js';
import { PublicationChoice } from './choice.js';
import { Controls } from './controls.js';
import { PlayerStats } from './stats.js';
import { PlayerStatus } from './status.js';
import { $, $input, parseLocation, setText, show } from '../shared/ui.js';

const PRIVATE = { title: 'This stream is not available.', detail: 'It is private, or the link has expired.' };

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

const mode = query.get('mode') ?? '';
const publication = mode === 'hls' ? '' : query.get('publication') ?? '';
const player = new Playback({
  base,
  room,
  publication,
  mode,
  region: query.get('region') ?? '',
  token: async () => {
    token = await access.token();
    return token;
  },
  video,
  fit: query.get('fit') !== '0',
});
const stats = new PlayerStats(player);
const status = new PlayerStatus(player, stats);
const controls = new Controls(player, video);
const choice = new PublicationChoice(publication, status, mode === 'hls');
// Loaded on demand, so that it does not delay the first frame. The player works without it.
const playerRoom = embedded ? null : import('./room.js').then(({ PlayerRoom }) => new PlayerRoom(base, room, choice), () => null);

/** @param {import('../client/connection.js').Change} change */
function onState({ state, notice, problem }) {
  if (state === 'connected' || state === 'waiting') {
    firstRejection = undefined;
    onAccepted(problem?.publications ?? [], (problem ?? player).anonymous);
  }
  if (state !== 'refused') return;
  firstRejection ??= notice;
  if (access.next(problem)) {
    player.start();
    return;
  }
  const refusal = (notice?.askToken ? firstRejection : notice) ?? {};
  firstRejection = undefined;
  status.showRefusal(embedded && notice?.askToken ? PRIVATE : refusal);
  if (notice?.askToken) playerRoom?.then((inRoom) => inRoom?.leave());
}

/**
 * Runs when the gateway has accepted the token.
 * @param {string[]} live the publications that the gateway named in place of a program
 * @param {boolean} anonymous the viewer was admitted only because the room is public
 */
async function onAccepted(live, anonymous) {
  const inRoom = await playerRoom;
  if (player.hls && player.state === 'connected') inRoom?.assumeLargeAudience();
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
  player.playWebRTC(choice.selected);
  controls.setPaused(false);
}

function drawMode() {
  if (!player.hls && document.activeElement === $('low-latency')) $('pause').focus();
  show($('mode'), player.hls !== null);
  show($('low-latency'), player.hls !== null && mode !== 'hls' && 'RTCPeerConnection' in window);
}

function drawTitle() {
  document.title = `${room} · Sluice`;
  setText($('room-name'), room);
  setText($('room-publication'), choice.selected && ` / ${choice.selected}`);
}

window.sluice = {
  session: player.facts,
  get mode() { return player.hls ? 'hls' : 'webrtc'; },
  get url() { return player.url; },
  stats: async () => player.hls?.figures() ?? stats.measure(),
  raw: async () => [...((await player.webrtc?.pc?.getStats())?.values() ?? [])],
};

player.addEventListener('state', (event) => onState(/** @type {CustomEvent} */ (event).detail));
player.addEventListener('viewers', (event) => playerRoom?.then((inRoom) => inRoom?.setViewers(/** @type {CustomEvent<number>} */ (event).detail)));
player.addEventListener('mode', drawMode);
choice.addEventListener('change', onChoice);
$('low-latency').addEventListener('click', onChoice);
access.addEventListener('renewed', (event) => {
  token = /** @type {CustomEvent<string>} */ (event).detail;
  if (!controls.paused) player.refresh(token);
  playerRoom?.then((inRoom) => inRoom?.enter(token, false));
});
$('again').addEventListener('click', () => player.start());
$('token-form').addEventListener('submit', async (event) => {
  event.preventDefault();
  const input = $input('token').value;
  $input('token').value = '';
  if (await access.useInput(input) && !controls.paused) player.start();
});
// End the session with the page, and restart it if the page returns from the back/forward cache.
window.addEventListener('pagehide', () => player.stop());
window.addEventListener('pageshow', (event) => { if (event.persisted && !controls.paused) player.start(); });

drawTitle();
drawMode();
document.body.classList.toggle('embedded', embedded);
document.body.classList.toggle('no-viewers', query.get('viewers') === '0');
if (query.get('stats') === '1') stats.toggle();
if (query.get('autoplay') === '0') controls.setPaused(true);
else player.start();
