/**
 * The /meet/{room} page: the lobby, the call and the end screen.
 *
 * Query: ?name=, ?auto=1 (joins immediately), ?width= and ?height= (pixels), ?fps=, ?bitrate= (kbit/s), ?video=none,
 * ?audio=0, ?identity= (for members of the room). Fragment: #token=… or #invite=….
 *
 * Hooks for tests and support: window.sluice.call has the internals of the Room, or null. window.sluice.figures()
 * resolves to the statistics of each played publication (see stats.js).
 * @module
 */
import { callOf } from '../client/room/index.js';
import { showDirect } from './direct.js';
import { CallEncryption } from './encryption.js';
import { Entry } from './entry.js';
import { offerInvites } from './invite.js';
import { offerMenu } from './menu.js';
import { reportChanges } from './news.js';
import { NOTICES, NOUN } from './notices.js';
import { Recorder } from './recorder.js';
import { RoomRecordings } from './roomrecordings.js';
import { Sender } from './sender.js';
import { setPhase, setStatus, showWarning } from './status.js';
import { OWN_DEVICES } from './switches.js';
import { SELF, peopleOf, viewsOf } from './view.js';
import { Dialer } from './dialer/dialer.js';
import { offerHand } from './hands.js';
import { Host } from './host.js';
import { Lobby } from './lobby.js';
import { Meeting } from './meeting.js';
import { Panel } from './panel.js';
import { PeopleList } from './peoplelist.js';
import { asProblem, isTransient } from '../client/problem.js';
import { received } from '../client/stats.js';
import { drawPreview } from '../shared/deviceview.js';
import { Tiles } from './tiles/tiles.js';
import { $, $input, setText, setTitle, show, writeNotice } from '../shared/ui.js';
import { WaitingList } from './waitinglist.js';
import { WatchDialog } from './watch.js';

/** @typedef {import('../../types/sluice.js').Room} Room */

const meeting = new Meeting();
const { query, devices } = meeting;
const encryption = new CallEncryption(meeting);
const lobby = new Lobby(devices, query, (speaker) => meeting.call?.setOutputDevice(speaker));
const entry = new Entry(meeting, lobby, encryption, startCall);
const sender = new Sender(meeting);
const tiles = new Tiles(meeting);
const panel = new Panel(async (text) => meeting.call?.send(text), () => meeting.draw());
const host = new Host(meeting);
const peopleList = new PeopleList(meeting, host);
const watchDialog = new WatchDialog(meeting.base);
const roomRecordings = new RoomRecordings(meeting, watchDialog);

reportChanges(meeting, panel);
offerInvites(meeting, host);
offerHand(meeting);
offerMenu(meeting);
new Recorder(meeting, host, watchDialog);
new WaitingList(meeting, host, panel);
showDirect(meeting);

// ---- phases -------------------------------------------------------------------------

/** Opens the lobby, and the devices unless the user can only watch. @returns {Promise<boolean>} false after a refusal */
async function openLobby() {
  setPhase('lobby');
  roomRecordings.showIn($('lobby-side'));
  try {
    const { grants = [], token, name } = await entry.expectedAccess();
    if (name) lobby.suggestName(name);
    if (token && (grants.includes('subscribe') || grants.includes('publish'))) meeting.loadInfo(token); // the gateway limits failed requests
    if (document.body.dataset.phase !== 'lobby') return false;
    await setViewOnly(grants.includes('subscribe') && !grants.includes('publish'));
    return true;
  } catch (error) {
    if (isTransient(asProblem(error))) { // joining asks again
      if (document.body.dataset.phase === 'lobby') await setViewOnly(false);
      return true;
    }
    document.body.dataset.role = 'unknown';
    entry.showError(error, '');
    return false;
  }
}

/** Releases the devices and hides the sending controls, or the reverse. @param {boolean} only */
async function setViewOnly(only) {
  const role = only ? 'viewer' : 'sender';
  if (document.body.dataset.role === role) return;
  document.body.dataset.role = role;
  meeting.viewOnly = only;
  if (only) {
    devices.close();
    return;
  }
  if (meeting.call) for (const name of OWN_DEVICES) devices.setPaused(name, true); // the user has not seen a preview
  await devices.open(...OWN_DEVICES);
}

/** @param {Room} call has just joined */
function startCall(call) {
  panel.reset();
  $('devices-slot').append($('devices'));
  setPhase('call');
  setStatus('Connecting', 'quiet');
  meeting.start(call);
  meeting.loadInfo(internals()?.token ?? '');
  /** @type {readonly string[]} */
  let grants = [];
  const applyGrants = () => {
    if (grants === call.grants) return; // a renewal replaces the list
    grants = call.grants;
    setViewOnly(!grants.includes('publish'));
    if (!grants.includes('subscribe')) showWarning(NOTICES.sendOnly);
  };
  call.addEventListener('change', applyGrants);
  applyGrants();
  sender.publish();
  call.setOutputDevice(lobby.speaker);
  $(meeting.viewOnly ? 'open-chat' : 'switch-microphone').focus({ preventScroll: true });
}

/** @param {import('../client/problem.js').Notice} notice */
function showEnd(notice) {
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
  $('devices-home').append($('devices'));
  tiles.draw([]);
  devices.close();
  delete document.body.dataset.role;
  showWarning(null);
  writeNotice('over', notice);
  setPhase('over');
  roomRecordings.showIn($('over'));
  setTitle(`Meet ${meeting.title}`);
  $('over-title').focus();
}

// ---- rendering --------------------------------------------------------------------------

/** @param {Room} call */
function draw(call) {
  const { name, viewOnly } = meeting;
  /** @type {import('./view.js').LocalState} */
  const me = { name, viewOnly, sharing: devices.isOn('screen'), microphone: devices.isOn('microphone'), videoOn: devices.isOn('camera') };
  const views = viewsOf(call, me);
  if (!viewOnly) drawPreview(tiles.video(SELF.camera), devices.camera.track);
  if (me.sharing) drawPreview(tiles.video(SELF.screen), devices.screen.track);
  tiles.draw(views);
  if (panel.open === 'people') peopleList.draw(call.participants, peopleOf(call, me, views), call.info.unlisted);
  const count = call.participants.length + call.info.unlisted;
  panel.people(count);
  show($('alone'), meeting.known && count === 1);
  setTitle(`(${count}) ${meeting.title}`);
  if (!viewOnly) sender.drawButtons();
  show($('alone-offer'), !call.info.locked);
  if ($('pill').dataset.tone === 'live') setText($('state'), [`In the ${NOUN}`, viewOnly && 'view only', call.info.locked && 'locked'].filter(Boolean).join(', '));
}

// ---- start ---------------------------------------------------------------------------------

function addListeners() {
  meeting.on('draw', draw);
  meeting.on('end', showEnd);
  meeting.onCall('change', () => meeting.draw());
  meeting.onCall('statechange', (_, { state, notice, error }) => {
    if (state === 'connected') setStatus(`In the ${NOUN}`, 'live');
    else if (state === 'reconnecting') setStatus('Reconnecting', 'warn');
    else if (notice) meeting.end({ ...notice, problem: error?.problem });
  });
  meeting.onCall('event', ({ detail: { type } }) => {
    if (type === 'dvr.changed') meeting.loadInfo(internals()?.token ?? '');
  });
  meeting.onCall('audioblocked', () => show($('sound-hint'), true));
  $('leave').addEventListener('click', () => meeting.end(NOTICES.left));
  $('rejoin').addEventListener('click', () => {
    openLobby();
    $('join').focus();
  });
  $('trouble-close').addEventListener('click', () => showWarning(null));
  $('open-devices').addEventListener('click', () => $('devices-dialog', HTMLDialogElement).showModal());
  $('sound-hint').addEventListener('click', () => {
    show($('sound-hint'), false);
    meeting.call?.startAudio();
  });
  // The call has closed with the page.
  window.addEventListener('pageshow', (event) => { if (event.persisted && meeting.call) meeting.end(NOTICES.left); });
}

const internals = () => meeting.call && callOf(/** @type {import('../client/room/index.js').Room} */ (meeting.call));

window.sluice = {
  get call() { return internals(); },
  figures: async () => {
    const { players = [], sources = [] } = internals()?.receiver ?? {};
    const all = [...players, ...sources].map(async ([publication, source]) => {
      const flow = source.pc ? received(await source.pc.getStats(), null) : null;
      return [publication, { flow, facts: 'facts' in source ? source.facts : null }];
    });
    return Object.fromEntries(await Promise.all(all));
  },
};

addListeners();
await encryption.start();
if (meeting.dialing) {
  new Dialer(meeting, { openDevices: () => setViewOnly(false), startCall, key: encryption.key, watchDialog });
} else {
  setTitle(`Meet ${meeting.title}`);
  setText($('room'), meeting.title);
  if (!$input('name').value) $('name').focus();
  if (await openLobby() && query.get('auto') === '1') entry.join();
}
