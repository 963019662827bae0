/**
 * The page /wall, which shows the cameras of several rooms.
 *
 * Query: ?rooms=a,b,c/name lists rooms, and single publications.
 * Fragment: #token=… for all rooms, and #token.ROOM=… or #invite.ROOM=… for one (never in the query: servers log it).
 * @module
 */
import { noticeFor } from '../client/problem.js';
import { Access } from '../shared/access.js';
import { AdminAPI } from '../shared/adminapi.js';
import { noticeText } from '../shared/refusals.js';
import { $, $input, parseLocation, setText, setTitle, show } from '../shared/ui.js';
import { showChooser } from './chooser.js';
import { Grid } from './grid.js';
import { parseEntry, splitList, takeCredentials } from './link.js';
import { WallRoom } from './room.js';
import { offerTimeline } from './timeline.js';

const MAX_TILES = 64;
const REFRESH_MS = 15000;
/** The node limits failed requests, so only this many refused rooms are asked at each refresh. */
const MAX_RETRIES = 2;

const { base, query } = parseLocation('');
const items = splitList(query.getAll('rooms').join(','));
const entries = items.slice(0, MAX_TILES).map(parseEntry);
const { common, byRoom } = takeCredentials([...new Set(entries.map(({ room }) => room))]);
// A public room refuses a bad token but plays without one.
const fallbacks = [...[common.token, common.adminToken].filter(Boolean), ''];
const rooms = new Map([...byRoom].map(([name, credentials]) => [name, new WallRoom(base, name, new Access(base, name, credentials, fallbacks))]));
const grid = new Grid();

/** Returns the cameras in the order of the link. A room that is not known to have several shows its program. */
function listCameras() {
  /** @type {Map<string, import('./grid.js').Camera>} */
  const cameras = new Map();
  for (const entry of entries) {
    const room = /** @type {WallRoom} */ (rooms.get(entry.room));
    const expand = entry.publication === '' && room.publications.size > 1;
    const names = expand ? [...room.publications].sort(new Intl.Collator('en', { numeric: true }).compare) : [entry.publication];
    for (const publication of names) cameras.set(publication ? `${room.name}/${publication}` : room.name, { room, publication });
  }
  return [...cameras];
}

function draw() {
  const cameras = listCameras();
  grid.update(new Map(cameras.slice(0, MAX_TILES)));
  show($('too-many'), Math.max(items.length, cameras.length) > MAX_TILES);
  drawTokenForm();
}

function drawTokenForm() {
  const shown = grid.enlarged ? [grid.enlarged.room] : [...rooms.values()];
  show($('token-form'), shown.some((room) => room.refused));
  setText($('token-label'), grid.enlarged ? 'Token or password for this room' : 'Token or password for the private rooms');
}

/** Tries the user's input as a token for all rooms, or else as the password of each refused one. @param {string} input */
async function useInput(input) {
  show($('token-problem'), false);
  const me = grid.enlarged ? null : await new AdminAPI(base, () => input.trim()).me();
  if (me?.authentication) {
    common.token = input;
    location.reload();
    return;
  }
  const refused = grid.enlarged ? [grid.enlarged.room] : [...rooms.values()].filter((room) => room.refused);
  for (const room of refused) await room.useInput(input);
  const problem = refused.every((room) => room.problem) ? refused[0]?.problem : null;
  if (!problem) return;
  setText($('token-problem'), noticeText(noticeFor(problem)));
  show($('token-problem'), true);
}

function refresh() {
  const active = [...grid.activeRooms];
  const refused = active.filter((room) => room.refused).sort((a, b) => a.retriedAt - b.retriedAt);
  for (const room of active) room.refresh();
  for (const room of refused.slice(0, MAX_RETRIES)) room.retry();
  grid.retryFailed();
}

/** Returns the credential that a room has accepted, except for the admin's, which /play finds itself. @param {WallRoom} room */
function credentialOf({ name, token }) {
  if (!token || token === common.adminToken) return {};
  const invite = byRoom.get(name)?.invite;
  return invite && token !== common.token ? { invite } : { token };
}

offerTimeline(grid, credentialOf);
$('token-form').addEventListener('submit', (event) => {
  event.preventDefault();
  useInput($input('token').value);
  $('token-form', HTMLFormElement).reset();
});
grid.addEventListener('change', drawTokenForm);
for (const room of rooms.values()) room.addEventListener('change', draw);
setInterval(refresh, REFRESH_MS);

setTitle('Camera wall');
setText($('too-many'), `A wall shows at most ${MAX_TILES} cameras. Open the others in a second wall.`);
if (entries.length > 0) draw();
else showChooser(base, common.adminToken || common.token);
