/**
 * The /meet/{room} page: the lobby, the call and the end screen.
 *
 * Query: ?name=, ?auto=1 (joins immediately), ?width= and ?height= (pixels), ?fps=, ?bitrate= (kbit/s), ?video=none,
 * ?audio=0, ?identity= (for members of the room). Fragment: #token=… or #invite=….
 *
 * Hooks for tests and support: window.sluice.call is the Call, or null. window.sluice.figures() resolves to the
 * statistics of each played publication (see stats.js).
 * @module
 */
import { AdminAPI } from './adminapi.js';
import { Call } from './call.js';
import { CallMonitor, SELF, peopleOf, viewsOf } from './callview.js';
import { NOTICES, noticeForJoin } from './callnotices.js';
import { canShareScreen, capture, noticeForCapture } from './capture.js';
import { Credentials, TabValue } from './credentials.js';
import { InviteDialog, canInvite } from './invites.js';
import { pageLink } from './links.js';
import { Lobby } from './lobby.js';
import { Media, saveChoice } from './media.js';
import { Membership, identityFor } from './membership.js';
import { Panel } from './panel.js';
import { Problem } from './problem.js';
import { changes, marksGuests, people } from './roster.js';
import { received } from './stats.js';
import { Tiles } from './tiles.js';
import { $, $button, $input, NAME, copyOnClick, find, parseLocation, secondsText, setText, show } from './ui.js';

const LEVEL_MS = 200;
const QUALITY_MS = 2000;
const ANNOUNCE_MS = 1200; // batches announcements, e.g. of several joins

const { base, room, query } = parseLocation('meet');
/** @param {string} name @param {number} fallback */
const queryNumber = (name, fallback) => Math.max(0, Math.round(Number(query.get(name)) || 0)) || fallback;
const size = { width: queryNumber('width', 640), height: queryNumber('height', 360), fps: queryNumber('fps', 24) };
const sending = { maxFramerate: size.fps, maxBitrate: queryNumber('bitrate', 0) * 1000 };
const credentials = new Credentials(`meet:${room}`);
const token = () => (credentials.invite ? '' : credentials.token || credentials.adminToken);
const api = new AdminAPI(base, token);
// A moderator's mute follows the identity, so a reload must not change it.
const ownIdentity = new TabValue(`sluice.identity:${room}`);
const media = new Media(size);
const lobby = new Lobby(media, query, ({ speaker }) => tiles.setOutputDevice(speaker));
const tiles = new Tiles(() => show($('sound-hint'), true));
const panel = new Panel((text) => call?.sendChat(text) ?? Promise.resolve());

/** @type {Call | null} */
let call = null;
/** @type {MediaStream | null} the screen that is shared */
let screenStream = null;
let monitor = new CallMonitor();
let name = '';
let viewOnly = false;

// ---- phases -------------------------------------------------------------------------

/** @param {'lobby' | 'call' | 'over'} phase */
function setPhase(phase) {
  document.body.dataset.phase = phase;
  for (const id of ['lobby', 'call', 'over']) show($(id), id === phase);
  show($('recorded'), false); // until the room's snapshot arrives
  if (phase !== 'call') setStatus('Not in the call', 'quiet');
}

/** @param {string} text @param {string} tone */
function setStatus(text, tone) {
  setText($('state'), text);
  $('pill').dataset.tone = tone;
}

/** @param {string} prefix of the elements' ids @param {Partial<import('./problem.js').Notice> | null} notice */
function writeNotice(prefix, notice) {
  for (const part of /** @type {const} */ (['title', 'detail', 'next'])) setText($(`${prefix}-${part}`), notice?.[part] ?? '');
}

/** @param {Partial<import('./problem.js').Notice> | null} notice */
function showJoinError(notice) {
  show($('refusal'), notice !== null);
  writeNotice('refusal', notice);
}

/** @param {string} displayName @param {string} password */
function membershipFor(displayName, password) {
  const given = query.get('identity') ?? '';
  const identity = NAME.test(given) ? given : ownIdentity.value || identityFor('');
  return new Membership({ base, room, name: displayName, identity, password, token: token(), invite: credentials.invite });
}

/** @returns {Promise<string[] | undefined>} the grants that joining will give, if a token or invite reveals them */
async function expectedGrants() {
  if (!credentials.invite) return token() ? (await api.me(room))?.grants : undefined;
  const probe = membershipFor('', ''); // the room sees a participant only once it has a session
  probe.stop();
  await probe.join();
  return probe.grants;
}

/** Opens the lobby, and the devices unless the user can only watch. @returns {Promise<boolean>} false after a refusal */
async function openLobby() {
  setPhase('lobby');
  try {
    const grants = await expectedGrants() ?? [];
    if (document.body.dataset.phase !== 'lobby') return false;
    await setViewOnly(grants.includes('subscribe') && !grants.includes('publish'));
    return true;
  } catch (error) {
    document.body.dataset.role = 'unknown';
    onJoinError(error, '');
    return false;
  }
}

/** Releases the devices and hides the sending controls, or the reverse. @param {boolean} only */
async function setViewOnly(only) {
  const role = only ? 'viewer' : 'sender';
  if (document.body.dataset.role === role) return;
  document.body.dataset.role = role;
  viewOnly = only;
  if (!only && call) media.microphone = media.camera = false; // the user has not seen a preview
  if (!only) return lobby.open();
  media.close();
  call?.unpublish('camera');
  return stopSharing();
}

/**
 * Shows how the user can invite others: with invites, with the plain link, or not at all.
 * @param {string} password that the user joined with
 */
async function drawInviting(password) {
  for (const id of ['invite', 'open-invites', 'copy-link']) show($(id), false);
  setText($('alone-hint'), '');
  const me = token() ? await api.me(room) : null;
  const mayInvite = canInvite(me?.grants ?? []);
  const open = !password && !token() && !credentials.invite && !query.has('identity');
  for (const id of ['invite', 'open-invites']) show($(id), mayInvite);
  if (mayInvite) return;
  const withPassword = password !== '' && !token();
  show($('copy-link'), open || withPassword);
  if (open) setText($('alone-hint'), 'Anyone with the link can join.');
  else setText($('alone-hint'), withPassword ? 'Others need the link and the password.' : 'A moderator can invite others.');
}

async function join() {
  if (!$input('name').value.trim()) {
    $input('name').reportValidity();
    return;
  }
  const { choice } = lobby;
  name = choice.name;
  saveChoice(choice);
  credentials.token = $input('token').value;
  showJoinError(null);
  $button('join').disabled = true;
  setText($('join'), 'Joining');
  const password = $input('password').value;
  ownIdentity.value ||= identityFor(name);
  const membership = membershipFor(name, password);
  try {
    await membership.join();
    startCall(membership);
    drawInviting(password);
  } catch (error) {
    onJoinError(error, password);
  } finally {
    $button('join').disabled = false;
    setText($('join'), 'Join the call');
  }
}

/** @param {unknown} error @param {string} password that was tried */
function onJoinError(error, password) {
  const problem = error instanceof Problem ? error : new Problem({ status: 400, title: 'Joining failed.', detail: String(error) });
  const notice = noticeForJoin(problem, password !== '', credentials.invite !== '');
  if (problem.problem === 'join-refused') credentials.forgetInvite(); // the next attempt may use a password
  showJoinError(notice);
  if (!notice.askPassword) return;
  show($('password-field'), true);
  $('password').focus();
  $input('password').select();
}

/** @param {Membership} membership */
function startCall(membership) {
  const current = new Call({ membership, base, name, video: (publication) => tiles.video(publication) });
  call = current;
  monitor = new CallMonitor();
  panel.reset();
  $('devices-slot').append($('devices'));
  setPhase('call');
  setStatus('Connecting', 'quiet');
  /** @template {keyof import('./call.js').Events} Type @param {Type} type @param {(detail: import('./call.js').Events[Type]) => void} listener */
  const on = (type, listener) => current.addEventListener(type, (event) => { if (call === current) listener(/** @type {CustomEvent} */ (event).detail); });
  on('room', () => { onRoom(current); });
  on('up', () => setStatus('In the call', 'live'));
  on('down', () => setStatus('Reconnecting', 'warn'));
  on('publishing', ({ which, change }) => onPublishing(which, change));
  on('ended', (notice) => endCall(notice));
  const applyGrants = () => {
    setViewOnly(!current.can('publish'));
    if (!current.can('subscribe')) showWarning(NOTICES.sendOnly);
  };
  membership.addEventListener('renewed', applyGrants);
  applyGrants();
  current.start();
  publishCamera();
  draw();
  tiles.setOutputDevice(lobby.choice.speaker);
  $(viewOnly ? 'open-chat' : 'switch-microphone').focus({ preventScroll: true });
}

/** @param {import('./problem.js').Notice} notice */
function endCall(notice) {
  call?.stop();
  call = null;
  stopSharing();
  $('devices-dialog', HTMLDialogElement).close();
  $('devices-home').append($('devices'));
  tiles.draw([]);
  media.close();
  delete document.body.dataset.role;
  showWarning(null);
  writeNotice('over', notice);
  setPhase('over');
  document.title = `Meet ${room} · Sluice`;
  $('over-title').focus();
}

function rejoin() {
  openLobby();
  $('join').focus();
}

// ---- publishing -----------------------------------------------------------------------

function publishCamera() {
  const { stream } = media;
  if (!call) return;
  if (stream.getTracks().length > 0) call.publish('camera', stream, sending);
  else call.unpublish('camera');
}

function onMedia() {
  if (!call) return;
  publishCamera();
  call.setMediaState({ microphone: media.microphone && media.track('audio') !== undefined, camera: media.camera && media.track('video') !== undefined });
  draw();
}

/** @param {'camera' | 'screen'} which @param {import('./connection.js').Change} change */
function onPublishing(which, { state, notice, retryMs = 0 }) {
  if (state === 'connected') showWarning(call?.can('subscribe') === false ? NOTICES.sendOnly : null);
  else if (state === 'interrupted') showWarning({ title: 'Your connection is interrupted.', detail: 'Reconnecting.' });
  else if (state === 'retrying') showWarning({ ...notice, next: `Next attempt in ${secondsText(retryMs)}.` });
  else if (state === 'refused') {
    if (which === 'screen') stopSharing();
    showWarning({ ...notice, title: which === 'screen' ? 'Your screen could not be shared.' : 'The others do not see you.', detail: [notice?.title, notice?.detail].filter(Boolean).join(' ') }, which === 'camera');
  }
  draw();
}

async function toggleSharing() {
  if (screenStream) return stopSharing();
  const options = /** @type {const} */ ({ source: 'screen', audio: true, voice: false, cameraId: '', microphoneId: '', width: 2560, height: 1440, fps: Math.min(size.fps, 15) });
  try {
    const stream = await capture({ ...options, ...(query.has('width') ? { width: size.width, height: size.height } : {}) });
    if (!call) {
      for (const track of stream.getTracks()) track.stop();
      return undefined;
    }
    screenStream = stream;
    stream.getVideoTracks()[0]?.addEventListener('ended', () => { if (screenStream === stream) stopSharing(); }); // stopped with the browser's own button
    call.publish('screen', stream, { maxFramerate: options.fps });
  } catch (error) {
    const notice = noticeForCapture(error, 'screen');
    if (!(error instanceof Error && error.name === 'NotAllowedError')) showWarning(notice); // the user dismissed the picker
  }
  draw();
  return undefined;
}

function stopSharing() {
  for (const track of screenStream?.getTracks() ?? []) track.stop();
  screenStream = null;
  call?.unpublish('screen');
  if (call) draw();
}

// ---- rendering --------------------------------------------------------------------------

let previousPeople = /** @type {import('./roster.js').Person[] | null} */ (null);
/** @type {import('./roster.js').Room | null} */
let previousRoom = null;
let announceTimer = 0;
let pendingAnnouncements = /** @type {string[]} */ ([]);

/** @param {Call} current */
function onRoom(current) {
  const now = people(current.room);
  const first = previousPeople === null || previousRoom === null || !previousRoom.known;
  if (!first && previousPeople) announce(changes(previousPeople, now, current.key));
  if (previousRoom?.known && previousRoom.locked !== current.room.locked) announce([current.room.locked ? 'The room is locked.' : 'The room is open again.']);
  drawRecorded(current.room);
  const own = current.room.publications.find((p) => current.isOwn(p.publication));
  const before = previousRoom?.publications.find((p) => p.publication === own?.publication);
  if (own && before && own.muted.audio !== before.muted.audio) announce([own.muted.audio ? 'A moderator silenced you.' : 'A moderator lets you speak again.']);
  previousPeople = current.room.known ? now : null;
  if (current.room.messages !== previousRoom?.messages) {
    panel.messages(current.room.messages, (message) => current.isMine(message), first, marksGuests(current.room));
    const last = current.room.messages.at(-1);
    // An open chat is a live region of its own.
    if (!first && panel.open !== 'chat' && last && last !== previousRoom?.messages.at(-1) && !current.isMine(last)) announce([`Message: ${last.data.text}`]);
  }
  previousRoom = current.room;
  draw();
}

/**
 * Shows the recording badge and announces changes, also to a user who joins during a recording.
 * @param {import('./roster.js').Room} now
 */
function drawRecorded({ recordings }) {
  const recorded = recordings.length > 0;
  if (recorded === $('recorded').hidden) announce([recorded ? 'This call is being recorded.' : 'The recording has stopped.']);
  show($('recorded'), recorded);
}

/** Queues sentences for screen readers. @param {string[]} sentences */
function announce(sentences) {
  if (sentences.length === 0) return;
  pendingAnnouncements.push(...sentences);
  clearTimeout(announceTimer);
  announceTimer = window.setTimeout(() => {
    const shown = pendingAnnouncements.length > 6 ? [...pendingAnnouncements.slice(0, 5), `And ${pendingAnnouncements.length - 5} more.`] : pendingAnnouncements;
    setText($('announce'), shown.join(' '));
    pendingAnnouncements = [];
  }, ANNOUNCE_MS);
}

/** @param {Partial<import('./problem.js').Notice> | null} notice @param {boolean} [canRetry] shows the retry button */
function showWarning(notice, canRetry = false) {
  show($('trouble'), notice !== null);
  show($('trouble-again'), canRetry);
  writeNotice('trouble', notice);
  if (notice) announce([[notice.title, notice.detail, notice.next].filter(Boolean).join(' ')]);
}

/** @returns {import('./callview.js').LocalState} */
function localState() {
  return {
    name, viewOnly, key: call?.key ?? '', sharing: screenStream !== null, isOwn: (publication) => call?.isOwn(publication) ?? false,
    microphone: media.microphone && media.track('audio') !== undefined,
    videoOn: media.camera && media.track('video') !== undefined,
  };
}

function draw() {
  if (!call) return;
  const me = localState();
  const views = viewsOf(call.room, me, monitor, (publication) => call?.players.get(publication)?.layers.paused ?? false);
  for (const [which, stream] of /** @type {const} */ ([['camera', media.stream], ['screen', screenStream]])) {
    if (viewOnly || !stream) continue;
    const video = tiles.video(SELF[which]);
    video.muted = true;
    const source = stream?.getTracks().length ? stream : null; // see lobby.js
    if (video.srcObject !== source) video.srcObject = source;
  }
  tiles.draw(views);
  panel.people(peopleOf(call.room, me, views));
  const count = people(call.room).filter((person) => person.key !== me.key).length + 1;
  show($('alone'), call.room.known && count === 1);
  document.title = `(${count}) ${room} · Sluice`;
  if (!viewOnly) drawControls(me, views[0].muted.audio);
  show($('alone-offer'), !call.room.locked);
  if ($('pill').dataset.tone === 'live') setText($('state'), ['In the call', viewOnly && 'view only', call.room.locked && 'locked'].filter(Boolean).join(', '));
}

/** @param {import('./callview.js').LocalState} me @param {boolean} silenced whether a moderator muted the user */
function drawControls(me, silenced) {
  /** @param {string} id @param {boolean} on @param {string} label */
  const button = (id, on, label, disabled = false, title = label) => {
    $(id).dataset.on = String(on); // no aria-pressed: the label already names the action
    $button(id).disabled = disabled;
    $(id).title = title;
    setText(find($(id), '.label'), label);
  };
  const audio = media.track('audio') !== undefined;
  const video = media.track('video') !== undefined;
  const voice = !audio ? 'No microphone' : me.microphone ? 'Mute' : 'Unmute';
  button('switch-microphone', me.microphone, silenced ? 'Silenced' : voice, !audio, silenced ? 'A moderator silenced you' : voice);
  $('switch-microphone').dataset.silenced = String(silenced);
  button('switch-camera', me.videoOn, !video ? 'No camera' : me.videoOn ? 'Camera off' : 'Camera on', !video);
  button('share', me.sharing, me.sharing ? 'Stop sharing' : 'Share screen');
  show($('share'), canShareScreen());
}

// ---- start ---------------------------------------------------------------------------------

function addListeners() {
  $('entry').addEventListener('submit', (event) => {
    event.preventDefault();
    join();
  });
  for (const which of /** @type {const} */ (['microphone', 'camera'])) {
    $(`switch-${which}`).addEventListener('click', () => media.switch(which, !media[which]));
  }
  $('share').addEventListener('click', toggleSharing);
  $('leave').addEventListener('click', () => endCall(NOTICES.left));
  $('rejoin').addEventListener('click', rejoin);
  $('trouble-close').addEventListener('click', () => showWarning(null));
  $('trouble-again').addEventListener('click', () => {
    showWarning(null);
    call?.unpublish('camera');
    publishCamera();
  });
  $('open-devices').addEventListener('click', () => $('devices-dialog', HTMLDialogElement).showModal());
  $('sound-hint').addEventListener('click', () => {
    show($('sound-hint'), false);
    tiles.unblock();
  });
  copyOnClick($('copy-link'), () => pageLink(base, 'meet', room));
  for (const id of ['invite', 'open-invites']) $(id).addEventListener('click', () => new InviteDialog({ api, base, room, pages: ['meet'] }).open());
  media.addEventListener('change', onMedia);
  // End the sessions with the page, so that the others see the user leave immediately.
  window.addEventListener('pagehide', () => call?.stop());
  window.addEventListener('pageshow', (event) => { if (event.persisted && call) endCall(NOTICES.left); });
  setInterval(() => { if (call && monitor.updateSpeaker(call, lobby.audioLevel)) draw(); }, LEVEL_MS);
  setInterval(async () => {
    if (!call || document.hidden) return;
    await monitor.measure(call);
    draw();
  }, QUALITY_MS);
}

window.sluice = {
  get call() { return call; },
  figures: async () => {
    const all = [...(call?.players ?? [])].map(async ([publication, { pc, facts }]) => {
      const flow = pc ? received(await pc.getStats(), null) : null;
      return [publication, { flow, facts }];
    });
    return Object.fromEntries(await Promise.all(all));
  },
};

document.title = `Meet ${room} · Sluice`;
setText($('room'), room);
$input('token').value = credentials.token;
$('more', HTMLDetailsElement).open = credentials.token !== '';
addListeners();
if (!$input('name').value) $('name').focus();
if (await openLobby() && query.get('auto') === '1') join();
