/**
 * The /admin page: lists all rooms with their sessions and statistics, and offers the operator's actions.
 * @module
 */
/** @import * as API from '../types/api.js' */
import { AdminAPI } from './adminapi.js';
import { RoomView } from './adminroom.js';
import { Credentials } from './credentials.js';
import { InviteDialog } from './invites.js';
import { asProblem } from './problem.js';
import { snapshotOf } from './roomevents.js';
import { RoomForm } from './roomform.js';
import { $, $input, parseLocation, setText, show } from './ui.js';
import { problemText, confirmDialog } from './widgets.js';

const REFRESH_MS = 1000;
const SNAPSHOT_MS = 3000;
/** Each refresh looks up the token's grants in at most this many rooms. */
const GRANT_LOOKUPS = 10;
/** The first this many rooms start expanded. */
const AUTO_EXPANDED = 3;

const { base } = parseLocation('');
const credentials = new Credentials('admin');
const api = new AdminAPI(base, () => credentials.token);

/** @type {Map<string, RoomView>} */
const views = new Map();
const form = new RoomForm(api, base, refresh);
/** @type {API.Me | null} */
let me = null;
/** @type {WeakMap<RoomView, string[]>} the token's grants in each room */
let grants = new WeakMap();
const authenticates = () => me?.authentication ?? credentials.token !== '';

// ---- actions -------------------------------------------------------------------

/** Runs an action, shows its error if it fails, and refreshes the page. @param {() => Promise<unknown>} action */
async function runAction(action) {
  try {
    await action();
    show($('notice'), false);
  } catch (error) {
    showError(error);
  }
  await refresh();
}

/** @param {unknown} error */
function showError(error) {
  setText($('notice'), problemText(error));
  show($('notice'), true);
}

/** @param {string} room @returns {import('./adminroom.js').Actions} */
function actionsFor(room) {
  return {
    lock: (locked) => runAction(() => api.change(room, { locked })),
    end: async () => {
      if (await confirmDialog(`End ${room}?`, 'All participants are disconnected, and the room’s settings are deleted.', 'End the room')) await runAction(() => api.end(room));
    },
    program: (publication) => runAction(() => api.change(room, { program: publication })),
    mute: (publication, muted) => runAction(() => api.mute(room, publication, muted)),
    kick: async (session, label) => {
      if (await confirmDialog(`Kick ${label}?`, 'The session ends at once. A room token that it used cannot be used to rejoin.', 'Kick')) await runAction(() => api.kick(room, session));
    },
    invite: () => new InviteDialog({ api, base, room, pages: ['meet', 'play', 'publish', 'embed'] }).open(),
    access: (settings) => form.open(settings, authenticates()),
    onExpand: () => { refresh(); },
  };
}

// ---- rendering ----------------------------------------------------------------------

/** @param {API.Room[]} rooms */
function drawRooms(rooms) {
  const names = new Set(rooms.map((room) => room.name));
  for (const [name, view] of views) {
    if (names.has(name)) continue;
    view.element.remove();
    views.delete(name);
  }
  const list = $('rooms');
  rooms.forEach((room, i) => {
    let view = views.get(room.name);
    if (!view) {
      view = new RoomView(room.name, base, actionsFor(room.name));
      views.set(room.name, view);
      if (views.size <= AUTO_EXPANDED) view.setCollapsed(false);
    }
    view.drawRoom(room, grants.get(view) ?? me?.grants);
    if (list.children[i] !== view.element) list.insertBefore(view.element, list.children[i] ?? null);
  });
  /** @param {'publications' | 'viewers'} key */
  const sum = (key) => String(rooms.reduce((n, room) => n + (Number(room[key]) || 0), 0));
  setText($('sum-rooms'), String(rooms.length));
  setText($('sum-live'), String(rooms.filter((room) => room.live).length));
  setText($('sum-publications'), sum('publications'));
  setText($('sum-viewers'), sum('viewers'));
  show($('empty'), rooms.length === 0);
}

/** @param {string} name @param {RoomView} view */
async function drawBody(name, view) {
  try {
    const [publications, sessions] = await Promise.all([api.publications(name), api.sessions(name)]);
    view.drawBody(publications, sessions);
    drawRecordings(name, view); // not awaited: a proxy may buffer event streams
  } catch (error) {
    if (asProblem(error).status !== 404) throw error; // 404: the room ended during the request
  }
}

/** @type {WeakSet<RoomView>} rooms whose snapshot is being read or was read recently */
const recentSnapshots = new WeakSet();

/**
 * Shows a room's recording badge. It reads the event snapshot, which unlike the list of recordings does not need the
 * "record" grant. The stream is closed afterwards, because over HTTP/1.1 six open streams would use all of the
 * browser's connections.
 * @param {string} name @param {RoomView} view
 */
async function drawRecordings(name, view) {
  if (recentSnapshots.has(view)) return;
  recentSnapshots.add(view);
  const snapshot = await snapshotOf(`${base}v1/rooms/${encodeURIComponent(name)}/events`, () => credentials.token);
  if (snapshot) view.drawRecordings(snapshot.recordings ?? []);
  setTimeout(() => recentSnapshots.delete(view), SNAPSHOT_MS);
}

/** @param {'live' | 'warn' | 'bad'} tone @param {string} text */
function drawState(tone, text) {
  $('state').dataset.tone = tone;
  setText($('state-text'), text);
}

/** @param {import('./problem.js').Problem} error */
function drawProblem(error) {
  const refused = error.status === 401 || error.status === 403;
  drawState('bad', refused ? 'No access' : 'No response');
  show($('ask'), refused);
  show($('board'), !refused);
  if (!refused) return;
  setText($('ask-title'), error.status === 401 ? 'This page needs a token.' : 'This token cannot list rooms.');
  setText($('ask-detail'), 'The token needs the “admin” grant on the rooms to show. It is kept until this tab is closed.');
}

/**
 * Loads the token's grants for each room, because they can differ. Until a room's grants are known, it uses those that
 * the token has in any room.
 */
async function loadGrants() {
  me ??= await api.me();
  if (!me?.authentication) return;
  const known = grants;
  await Promise.all([...views].filter(([, view]) => !known.has(view)).slice(0, GRANT_LOOKUPS).map(async ([name, view]) => {
    const inRoom = await api.me(name);
    if (inRoom) known.set(view, inRoom.grants);
  }));
}

let refreshing = false;
let refreshQueued = false; // a refresh was requested while one was running

async function refresh() {
  if (refreshing) {
    refreshQueued = true;
    return;
  }
  refreshing = true;
  try {
    do {
      refreshQueued = false;
      const rooms = await api.rooms();
      await loadGrants();
      drawRooms(rooms);
      await Promise.all([...views].filter(([, view]) => view.expanded).map(([name, view]) => drawBody(name, view)));
      show($('ask'), false);
      show($('board'), true);
      drawState('live', 'Live');
    } while (refreshQueued);
  } catch (error) {
    drawProblem(asProblem(error));
  } finally {
    refreshing = false;
  }
}

// ---- start ------------------------------------------------------------------------------

$('new-room').addEventListener('click', () => form.open(null, authenticates()));
$('token-form').addEventListener('submit', (event) => {
  event.preventDefault();
  credentials.token = $input('token').value;
  me = null;
  grants = new WeakMap();
  refresh();
});
document.addEventListener('visibilitychange', () => { if (!document.hidden) refresh(); });
setInterval(() => { if (!document.hidden) refresh(); }, REFRESH_MS);
refresh();
