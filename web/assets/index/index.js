/**
 * The start page: the listed streams, the common tasks, and a form that opens a room by name. Callers who may list
 * all rooms also see the live ones, and settings for encoders.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { AdminAPI } from '../shared/adminapi.js';
import { endpoint } from '../client/options.js';
import { pageLink } from '../shared/links.js';
import { asProblem } from '../client/problem.js';
import { Credentials } from '../shared/credentials.js';
import { $, $input, $select, NAME, cloneTemplate, copyOnClick, find, parseLocation, setText, show } from '../shared/ui.js';
import { KeyedList, count, drawPill } from '../shared/widgets.js';

const REFRESH_MS = 3000;
const MAX_ROOMS = 1000;

const { base } = parseLocation('');
const credentials = new Credentials('rooms');
const visitor = new AdminAPI(base, () => '');
const operator = new AdminAPI(base, () => credentials.token || credentials.adminToken);

const streamList = new KeyedList($('streams'), createStream, drawStream);
const roomList = new KeyedList($('rooms'), createRoom, drawRoom);

/** @param {string} name */
function createStream(name) {
  const card = cloneTemplate('stream-template');
  find(card, 'a', HTMLAnchorElement).href = pageLink(base, 'play', name);
  const image = find(card, 'img');
  image.addEventListener('error', () => show(image, false));
  return card;
}

/** @param {HTMLElement} card @param {API.RoomInfo} stream */
function drawStream(card, { name, title, poster, live, audience }) {
  setText(find(card, '.name'), title || name);
  setText(find(card, '.facts'), live ? `${audience} watching` : '');
  drawPill(find(card, '.pill'), live ? 'live' : '', live ? 'Live' : 'Off air');
  const image = find(card, 'img', HTMLImageElement);
  if (poster === (image.getAttribute('src') ?? '')) return;
  image.src = poster;
  show(image, poster !== '');
}

/** @param {string} name */
function createRoom(name) {
  const row = cloneTemplate('room-template');
  for (const link of row.querySelectorAll('a')) {
    link.href = pageLink(base, link.dataset.page ?? '', name);
    link.ariaLabel = `${link.textContent}: ${name}`;
  }
  return row;
}

/** @param {HTMLElement} row @param {API.Room} room */
function drawRoom(row, { name, title, viewers, audience = viewers, publications }) {
  setText(find(row, '.name'), title || name);
  setText(find(row, '.facts'), count(audience, 'viewer') + (publications > 1 ? `, ${publications} publications` : ''));
}

async function loadStreams() {
  /** @type {API.Listing<API.RoomInfo>} */
  const { items } = await visitor.pages('v1/streams', MAX_ROOMS);
  streamList.update(items.sort((a, b) => Number(b.live) - Number(a.live)), (stream) => stream.name);
  show($('listed'), items.length > 0);
}

/** A refused token is not retried, because the node limits failed attempts by address. */
let refused = false;

/** @type {API.Me | null} tells what the node offers to encoders */
let me = null;

async function loadRooms() {
  if (refused) return;
  try {
    const { items: live } = await operator.rooms(MAX_ROOMS, { live: 'true' });
    roomList.update(live, (room) => room.name);
    show($('empty'), live.length === 0);
  } catch (error) {
    refused = [401, 403].includes(asProblem(error).status);
    if (!refused) throw error;
  }
  show($('on-air'), !refused);
  if (!refused && !me) {
    me = await operator.me();
    drawTools();
  }
  show($('tools'), !refused);
}

let busy = false;

async function refresh() {
  if (document.hidden || busy) return;
  busy = true;
  const results = await Promise.allSettled([loadStreams(), loadRooms()]);
  show($('outdated'), results.some((result) => result.status === 'rejected'));
  busy = false;
}

const chosenRoom = () => (NAME.test($input('name').value.trim()) ? $input('name').value.trim() : 'my-room');

/** Returns what an encoder needs for the chosen protocol and room. */
function encoderSettings() {
  const { ffmpegRtmp = '', ffmpegWhip = '' } = $('tools').dataset; // filled in by the gateway
  const key = me?.authentication === false ? 'any' : 'YOUR_STREAM_KEY';
  if (me?.rtmp && $select('protocol').value === 'rtmp') {
    const server = `${me.rtmp}/${chosenRoom()}`;
    return { service: 'Custom', server, field: 'Stream key', help: 'This sends a test picture and a tone.', command: `${ffmpegRtmp} -f flv "${server}/${key}"` };
  }
  const server = endpoint(base, 'whip', chosenRoom(), '');
  return {
    service: 'WHIP', server, field: 'Bearer token', command: ffmpegWhip.replace('YOUR_TOKEN', key).replace('WHIP_URL', () => server),
    help: 'Version 8 or later. Replace input.mp4 with your file or device. If your version rejects -ts_buffer_size, remove that line.',
  };
}

function drawTools() {
  const { service, server, field, help, command } = encoderSettings();
  for (const path of ['whip', 'whep']) setText($(`${path}-url`), pageLink(base, path, chosenRoom()));
  show($('protocol'), Boolean(me?.rtmp));
  show($('tools-rtmp'), me !== null && !me.rtmp);
  show($('tools-ffmpeg'), me?.ffmpeg === false && service !== 'WHIP');
  setText($('obs-service'), service);
  setText($('obs-url'), server);
  setText($('obs-field'), field);
  setText($('obs-key'), me?.authentication === false ? 'any text' : 'from New broadcast');
  setText($('ffmpeg-help'), help);
  setText($('ffmpeg'), command);
}

$('go').addEventListener('submit', (event) => {
  event.preventDefault();
  location.href = pageLink(base, event.submitter?.getAttribute('value') ?? 'play', $input('name').value.trim());
});
$('name').addEventListener('input', drawTools);
$('protocol').addEventListener('change', drawTools);
for (const path of ['whip', 'whep']) copyOnClick($(`copy-${path}`), () => pageLink(base, path, chosenRoom()));
copyOnClick($('copy-obs'), () => encoderSettings().server);
copyOnClick($('copy-ffmpeg'), () => encoderSettings().command);
document.addEventListener('visibilitychange', refresh);
setInterval(refresh, REFRESH_MS);
drawTools();
refresh();
