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
import { Call } from '../client/room/call.js';
import { connectDirectly } from './direct.js';
import { CallEncryption } from './encryption.js';
import { Entry } from './entry.js';
import { offerInvites } from './invite.js';
import { offerMenu } from './menu.js';
import { reportChanges } from './news.js';
import { NOTICES } from '../client/room/notices.js';
import { Recorder } from './recorder.js';
import { Sender } from './sender.js';
import { setPhase, setStatus, showWarning, writeNotice } from './status.js';
import { CallMonitor, SELF, peopleOf, viewsOf } from './view.js';
import { Dialer } from './dialer/dialer.js';
import { offerHand } from './hands.js';
import { Host } from './host.js';
import { Lobby } from './lobby.js';
import { Meeting } from './meeting.js';
import { Panel } from './panel.js';
import { PeopleList } from './peoplelist.js';
import { people } from '../client/room/roster.js';
import { received } from '../client/stats.js';
import { Tiles } from './tiles/tiles.js';
import { $, $input, setText, show } from '../shared/ui.js';
import { WaitingList } from './waitinglist.js';

const LEVEL_MS = 200;
const QUALITY_MS = 2000;

const meeting = new Meeting();
const { query, media } = meeting;
const encryption = new CallEncryption(meeting);
const lobby = new Lobby(media, query, ({ speaker }) => tiles.setOutputDevice(speaker));
const entry = new Entry(meeting, lobby, startCall);
const sender = new Sender(meeting);
const tiles = new Tiles(() => show($('sound-hint'), true));
const panel = new Panel(async (text) => meeting.call?.sendChat(await encryption.encrypt(text)), () => meeting.draw());
const host = new Host(meeting);
const peopleList = new PeopleList(meeting, host);
let monitor = new CallMonitor();

reportChanges(meeting, panel, encryption);
offerInvites(meeting, host);
offerHand(meeting);
offerMenu(meeting);
new Recorder(meeting, host);
new WaitingList(meeting, host, panel);
connectDirectly(meeting);

// ---- phases -------------------------------------------------------------------------

/** Opens the lobby, and the devices unless the user can only watch. @returns {Promise<boolean>} false after a refusal */
async function openLobby() {
  setPhase('lobby');
  try {
    const grants = await entry.expectedGrants() ?? [];
    if (document.body.dataset.phase !== 'lobby') return false;
    await setViewOnly(grants.includes('subscribe') && !grants.includes('publish'));
    return true;
  } catch (error) {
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
  if (!only && meeting.call) media.microphone = media.camera = false; // the user has not seen a preview
  if (!only) return lobby.open();
  media.close();
  meeting.call?.unpublish('camera');
  return sender.stopSharing();
}

/** @param {import('../client/room/membership.js').Membership} membership */
function startCall(membership) {
  if (!encryption.admits(membership)) return;
  const call = new Call({ membership, name: meeting.name, elements: tiles });
  monitor = new CallMonitor();
  panel.reset();
  $('devices-slot').append($('devices'));
  setPhase('call');
  setStatus('Connecting', 'quiet');
  meeting.start(call, membership);
  const applyGrants = () => {
    setViewOnly(!call.can('publish'));
    if (!call.can('subscribe')) showWarning(NOTICES.sendOnly);
  };
  membership.addEventListener('renewed', applyGrants);
  applyGrants();
  call.start();
  sender.publish();
  tiles.setOutputDevice(lobby.choice.speaker);
  $(meeting.viewOnly ? 'open-chat' : 'switch-microphone').focus({ preventScroll: true });
}

/** @param {import('../client/problem.js').Notice} notice */
function showEnd(notice) {
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
  $('devices-home').append($('devices'));
  tiles.draw([]);
  media.close();
  delete document.body.dataset.role;
  showWarning(null);
  writeNotice('over', notice);
  setPhase('over');
  document.title = `Meet ${meeting.title} · Sluice`;
  $('over-title').focus();
}

// ---- rendering --------------------------------------------------------------------------

/** @param {Call} call */
function draw(call) {
  const { name, viewOnly } = meeting;
  /** @type {import('./view.js').LocalState} */
  const me = {
    name, viewOnly, key: call.key, isOwn: (publication) => call.isOwn(publication),
    sharing: sender.screen !== null, microphone: sender.microphone, videoOn: sender.camera,
  };
  const views = viewsOf(call.room, me, monitor, (publication) => call.players.get(publication)?.layers.paused ?? false);
  for (const [which, stream] of /** @type {const} */ ([['camera', media.stream], ['screen', sender.screen]])) {
    if (viewOnly || !stream) continue;
    const video = tiles.video(SELF[which]);
    video.muted = true;
    const source = stream?.getTracks().length ? stream : null; // see lobby.js
    if (video.srcObject !== source) video.srcObject = source;
  }
  tiles.draw(views, call.receiver);
  if (panel.open === 'people') peopleList.draw(call.room, peopleOf(call.room, me, views));
  const count = people(call.room).filter((person) => person.key !== me.key).length + 1;
  panel.people(count);
  show($('alone'), call.room.known && count === 1);
  document.title = `(${count}) ${meeting.title} · Sluice`;
  if (!viewOnly) sender.drawButtons();
  show($('alone-offer'), !call.room.locked);
  if ($('pill').dataset.tone === 'live') setText($('state'), ['In the call', viewOnly && 'view only', call.room.locked && 'locked'].filter(Boolean).join(', '));
}

// ---- start ---------------------------------------------------------------------------------

function addListeners() {
  meeting.on('draw', draw);
  meeting.on('end', showEnd);
  meeting.onCall('room', () => meeting.draw());
  meeting.onCall('up', () => setStatus('In the call', 'live'));
  meeting.onCall('down', () => setStatus('Reconnecting', 'warn'));
  meeting.onCall('ended', (notice) => meeting.end(notice));
  $('leave').addEventListener('click', () => meeting.end(NOTICES.left));
  $('rejoin').addEventListener('click', () => {
    openLobby();
    $('join').focus();
  });
  $('trouble-close').addEventListener('click', () => showWarning(null));
  $('open-devices').addEventListener('click', () => $('devices-dialog', HTMLDialogElement).showModal());
  $('sound-hint').addEventListener('click', () => {
    show($('sound-hint'), false);
    tiles.unblock();
  });
  // End the sessions with the page, so that the others see the user leave immediately.
  window.addEventListener('pagehide', () => meeting.call?.stop());
  window.addEventListener('pageshow', (event) => { if (event.persisted && meeting.call) meeting.end(NOTICES.left); });
  setInterval(() => { if (meeting.call && monitor.updateSpeaker(meeting.call, lobby.audioLevel)) meeting.draw(); }, LEVEL_MS);
  setInterval(async () => {
    if (!meeting.call || document.hidden) return;
    sender.checkProgram(meeting.call);
    await monitor.measure(meeting.call);
    meeting.draw();
  }, QUALITY_MS);
}

window.sluice = {
  get call() { return meeting.call; },
  figures: async () => {
    const { players = [], sources = [] } = meeting.call?.receiver ?? {};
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
  new Dialer(meeting, { openDevices: () => setViewOnly(false), startCall });
} else {
  document.title = `Meet ${meeting.title} · Sluice`;
  setText($('room'), meeting.title);
  if (!$input('name').value) $('name').focus();
  if (await openLobby() && query.get('auto') === '1') entry.join();
}
