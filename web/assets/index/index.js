/**
 * The index page: lists the live rooms, opens a room by name, and shows settings for OBS and ffmpeg.
 * @module
 */
import { Credentials } from '../shared/credentials.js';
import { asProblem, problemOf } from '../client/problem.js';
import { fetchWithToken } from '../client/token.js';
import { endpoint, pageLink } from '../client/links.js';
import { $, $input, NAME, copyOnClick, createElement, parseLocation, setText, show } from '../shared/ui.js';

const REFRESH_MS = 2000;

const { base } = parseLocation('');
const credentials = new Credentials('rooms');

// ---- rooms ----------------------------------------------------------------------

/**
 * @typedef {object} Room the fields that this page reads
 * @property {string} name
 * @property {boolean} live
 * @property {number} [publications]
 * @property {number} [viewers]
 */

/** @returns {Promise<Room[]>} the live rooms, sorted by name */
async function fetchRooms() {
  /** @type {Room[]} */
  const rooms = [];
  let next = '';
  do { // fetch pages until 500 rooms are read
    const url = new URL('v1/rooms', base);
    if (next) url.searchParams.set('cursor', next);
    const response = await fetchWithToken(url, credentials.token, { headers: { Accept: 'application/json' }, credentials: 'omit' });
    if (!response.ok) throw await problemOf(response);
    const list = await response.json();
    rooms.push(...(Array.isArray(list.items) ? list.items : []));
    next = typeof list.next === 'string' ? list.next : '';
  } while (next && rooms.length < 500);
  return rooms.filter((room) => room.live && NAME.test(room.name)).sort((a, b) => a.name.localeCompare(b.name));
}

/** @type {Map<string, HTMLElement>} reused between refreshes to keep the focus */
const rows = new Map();

/** @param {Room[]} rooms */
function drawRooms(rooms) {
  const names = new Set(rooms.map((room) => room.name));
  for (const [name, row] of rows) {
    if (!names.has(name)) {
      row.remove();
      rows.delete(name);
    }
  }
  rooms.forEach((room, i) => {
    let row = rows.get(room.name);
    if (!row) {
      row = createRow(room.name);
      rows.set(room.name, row);
    }
    const list = $('rooms');
    if (list.children[i] !== row) list.insertBefore(row, list.children[i] ?? null);
    setText(/** @type {HTMLElement} */ (row.querySelector('.facts')), summaryOf(room));
  });
  setText($('rooms-note'), rooms.length ? `${rooms.length} room${rooms.length === 1 ? '' : 's'}` : '');
  showEmpty(rooms.length ? null : {
    title: 'No room is live.',
    detail: 'Name a room above and publish from this browser, or use OBS or ffmpeg with the settings below.',
  });
}

/** @param {Room} room */
function summaryOf(room) {
  /** @param {number} n @param {string} word */
  const count = (n, word) => `${n} ${word}${n === 1 ? '' : 's'}`;
  const parts = [count(room.viewers ?? 0, 'viewer')];
  if ((room.publications ?? 1) > 1) parts.push(count(room.publications ?? 0, 'publication'));
  return parts.join(', ');
}

/** @param {string} name */
function createRow(name) {
  const row = createElement('li', 'card room-row');
  const pill = createElement('span', 'pill');
  pill.dataset.tone = 'live';
  pill.append(createElement('span', 'dot'), document.createTextNode('Live'));
  const links = [['play', 'Watch', 'primary'], ['publish', 'Publish', 'secondary'], ['meet', 'Meet', 'secondary']].map(([page, text, tone]) => {
    const link = createElement('a', `button ${tone}`, text);
    link.href = pageLink(base, page, name);
    link.setAttribute('aria-label', `${text}: ${name}`);
    return link;
  });
  row.append(pill, createElement('span', 'name', name), createElement('span', 'facts'), ...links);
  return row;
}

/** @param {{title: string, detail: string} | null} notice @param {boolean} [askToken] */
function showEmpty(notice, askToken = false) {
  show($('empty'), notice !== null);
  show($('token-form'), askToken);
  if (!notice) return;
  setText($('empty-title'), notice.title);
  setText($('empty-detail'), notice.detail);
}

/** @param {import('../client/problem.js').Problem} error */
function drawProblem(error) {
  const { status } = error;
  if (status === 401 || status === 403) {
    drawRooms([]);
    showEmpty({
      title: status === 401 ? 'The list of rooms needs a token.' : 'This token cannot list rooms.',
      detail: 'Only a token with the grant “admin” lists every room. To watch or publish, open the room by its name above.',
    }, true);
    return;
  }
  if (rows.size > 0) { // keep showing the previous list
    setText($('rooms-note'), 'The gateway does not respond. Trying again.');
    return;
  }
  const unknown = status === 404 || status === 501;
  showEmpty({
    title: unknown ? 'This gateway does not list its rooms.' : 'The gateway does not respond.',
    detail: unknown ? 'Open a room by its name above.' : error?.title || 'Trying again every few seconds.',
  });
}

let busy = false;

async function refresh() {
  if (document.hidden || busy) return;
  busy = true;
  try {
    drawRooms(await fetchRooms());
  } catch (error) {
    drawProblem(asProblem(error));
  } finally {
    busy = false;
  }
}

// ---- other programs -----------------------------------------------------------------

const chosenRoom = () => (NAME.test($input('name').value.trim()) ? $input('name').value.trim() : 'my-room');
const whipURL = () => endpoint(base, 'whip', chosenRoom(), '');

const ffmpegTemplate = $('ffmpeg').textContent ?? ''; // filled in by the gateway
const ffmpegCommand = () => ffmpegTemplate.replace('WHIP_URL', whipURL);

function drawTools() {
  setText($('obs-url'), whipURL());
  setText($('ffmpeg'), ffmpegCommand());
}

// ---- start ------------------------------------------------------------------------------

$('go').addEventListener('submit', (event) => {
  event.preventDefault();
  const action = event.submitter?.getAttribute('value') ?? '';
  const page = ['play', 'meet', 'recordings'].includes(action) ? action : 'publish';
  location.href = pageLink(base, page, $input('name').value.trim());
});
$('name').addEventListener('input', drawTools);
$('token-form').addEventListener('submit', (event) => {
  event.preventDefault();
  credentials.token = $input('token').value;
  refresh();
});
copyOnClick($('copy-obs'), whipURL);
copyOnClick($('copy-ffmpeg'), ffmpegCommand);
document.addEventListener('visibilitychange', refresh);
setInterval(refresh, REFRESH_MS);
drawTools();
refresh();
