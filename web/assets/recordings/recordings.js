/**
 * The page /recordings/{room}: start and stop recordings, play, share, download and delete them.
 * Query: play=ID. Fragment: #token=…, or #link=… with the secret of a link to that recording.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { AdminAPI } from '../shared/adminapi.js';
import { Credentials, TabValue } from '../shared/credentials.js';
import { pageLink } from '../shared/links.js';
import { asProblem } from '../client/problem.js';
import { RecordingLinks } from '../shared/recordinglinks.js';
import { SharedView } from './sharedview.js';
import { RecordingView } from './view.js';
import { bytesText, clockText, summaryOf, hasFiles, isComposing, isRunning, manifestOf, startText, stateOf, completenessText } from '../shared/recordingformat.js';
import { drawThumbnail } from '../shared/thumbnail.js';
import { $, $input, $select, find, createElement, parseLocation, setText, setTitle, show, cloneTemplate } from '../shared/ui.js';
import { problemText } from '../shared/refusals.js';
import { KeyedList, drawPill, onClick, confirmDialog } from '../shared/widgets.js';

const REFRESH_MS = 2000;
const RUNNING_REFRESH_MS = 1000; // its length is shown in seconds, and the progress of composing
const SHARED_REFRESH_MS = 10000;
const BLOB_LIFETIME_MS = 60000; // a browser that prompts for a location reads the blob only afterwards

const { base, room, query } = parseLocation('recordings');
const credentials = new Credentials(`recordings:${room}`);
const meetingToken = new TabValue(`sluice.token:meet:${room}`).value;
const api = new AdminAPI(base, () => credentials.token || credentials.adminToken || meetingToken);
const view = new RecordingView(base);
const rows = new KeyedList($('recordings'), createRow, drawRow);
const sharedView = new SharedView(base, query.get('play') ?? '', refresh);
// Unlike a token, the secret stays in the address, so that the page can be bookmarked.
const linkSecret = () => new URLSearchParams(location.hash.slice(1)).get('link');

/** @type {API.Recording[]} newest first */
let recordings = [];
/** The ID of the recording that the link asks to play, until the list has loaded. */
let linkedID = query.get('play');
let isLinkedMissing = false;
/** @type {API.Me | null} */
let me = null;
/** Whether the token was refused the list of all recordings. */
let sharedOnly = false;

// ---- actions -------------------------------------------------------------------

/** Runs an action, shows its error if it fails, and refreshes the list. @param {() => Promise<unknown>} action */
async function runAction(action) {
  showMessage($('notice'), '');
  try {
    await action();
  } catch (error) {
    // The gateway's advice for not-live is written for viewers.
    showMessage($('notice'), asProblem(error).problem === 'not-live' ? 'The room is not live. A recording can start once the room has a publisher.' : problemText(error));
    $('notice').scrollIntoView({ block: 'nearest' });
  }
  await refresh();
}

/** @param {API.Recording} r */
async function remove(r) {
  const detail = `This permanently erases the recording from ${startText(r)} (length ${clockText(r.duration_ms)}, ${bytesText(r.bytes)}). Links to it stop working.`;
  if (!await confirmDialog('Delete this recording?', detail, 'Delete')) return;
  await runAction(async () => {
    await api.deleteRecording(r.id);
    if (view.recording?.id === r.id) view.draw(null);
  });
}

async function compose() {
  const r = view.recording;
  if (!r) return;
  if (r.composite?.url && !await confirmDialog('Replace the video?', 'The video in the other layout is deleted. The parts are kept.', 'Replace')) return;
  await api.composeRecording(r.id, $select('layout').value);
}

async function saveManifest() {
  if (!view.recording) return;
  const text = JSON.stringify(manifestOf(await api.recording(view.recording.id)), null, 1);
  const href = URL.createObjectURL(new Blob([text, '\n'], { type: 'application/json' }));
  Object.assign(createElement('a'), { href, download: 'recording.json' }).click();
  setTimeout(() => URL.revokeObjectURL(href), BLOB_LIFETIME_MS);
}

// ---- rendering ----------------------------------------------------------------------

/** @param {HTMLElement} element @param {string} text '' hides it */
function showMessage(element, text) {
  setText(element, text);
  show(element, text !== '');
}

/** @param {string} _id @param {() => API.Recording} item */
function createRow(_id, item) {
  const row = cloneTemplate('recording-template');
  find(row, '.choose').addEventListener('click', () => {
    draw(item());
    $('view').focus({ preventScroll: true });
    view.reveal();
  });
  onClick(find(row, '.act'), () => (isRunning(item()) ? runAction(() => api.stopRecording(item().id)) : remove(item())));
  return row;
}

/** @param {HTMLElement} row @param {API.Recording} r */
function drawRow(row, r) {
  /** @param {string} selector */
  const child = (selector) => find(row, selector);
  const { tone, text } = stateOf(r);
  drawPill(child('.pill'), tone, text);
  child('.choose').setAttribute('aria-current', String(r.id === view.recording?.id));
  setText(child('.when'), startText(r));
  setText(child('.facts'), summaryOf(r));
  setText(child('.verdict'), completenessText(r));
  child('.verdict').classList.toggle('fault', !r.complete);
  showMessage(child('.error'), r.error ?? '');
  const action = isRunning(r) ? 'Stop' : 'Delete';
  setText(child('.act'), action);
  child('.act').className = `act ${isRunning(r) ? 'danger' : 'secondary'}`;
  child('.act').setAttribute('aria-label', `${action} the recording from ${startText(r)}`);
  drawThumbnail(find(row, 'img', HTMLImageElement), base, r);
}

/** @param {API.Recording | null} chosen null when there is no recording */
function draw(chosen) {
  const focused = document.activeElement;
  view.draw(chosen);
  rows.update(recordings, (r) => r.id);
  for (const id of ['ask', 'shared']) show($(id), false);
  show($('board'), true);
  show($('columns'), chosen !== null);
  show($('empty'), chosen === null);
  show($('recorded'), recordings.some(isRunning));
  show($('start-row'), !recordings.some((r) => isRunning(r) && !r.publication));
  if (focused && (!focused.isConnected || focused.closest('[hidden]'))) $('title').focus({ preventScroll: true });
}

/** @param {{items: API.Recording[], unreachable: string[]}} list */
function drawList({ items, unreachable }) {
  recordings = items;
  const partial = unreachable.length > 0;
  const linked = items.find((r) => r.id === linkedID);
  isLinkedMissing ||= Boolean(linkedID) && !linked;
  const missing = isLinkedMissing ? 'The recording of your link is not here. It may have been deleted.' : '';
  showMessage($('trouble'), partial ? `Recordings may be missing here: no response from ${unreachable.join(', ')}.` : missing);
  linkedID = null;
  if (linked) {
    view.draw(linked);
    if (hasFiles(linked)) $('video', HTMLVideoElement).play().catch(() => {}); // if the browser refuses, the player has a button
  }
  // One slow response from a node must not stop playback.
  draw(items.find((r) => r.id === view.recording?.id) ?? (partial ? view.recording : null) ?? items[0] ?? null);
}

/** Shows the room's title, and offers layouts if it has several publications, as far as the token may know these. */
async function describeRoom() {
  me ??= await api.me(room);
  const isAdmin = Boolean(me?.grants.includes('admin'));
  /** @type {Partial<API.Room>} */
  let known = {};
  try {
    if (isAdmin) known = (await api.room(room)).room;
    else if (me?.grants.includes('subscribe')) known = await api.send('GET', `v1/rooms/${encodeURIComponent(room)}/info`);
  } catch {
    // Recordings outlast their room.
  }
  setTitle(`Recordings of ${known.title || room}`);
  setText($('room'), known.title || room);
  show($('rewind'), Boolean(known.dvr));
  show($('manage'), isAdmin && Boolean(known.name));
  show($('start-layout'), (known.publications ?? recordings[0]?.parts.length ?? 0) > 1 || $select('start-layout').value !== '');
}

/** @param {import('../client/problem.js').Problem} error */
function drawProblem(error) {
  if (error.status !== 401 && error.status !== 403) {
    showMessage($('trouble'), `${problemText(error)} This page keeps trying.`);
    return;
  }
  const unknown = credentials.token ? 'This token is unknown or has expired.' : 'This page needs a token.';
  askForToken(error.status === 401 ? unknown : 'This token does not allow access to these recordings.');
}

/** @param {string} title */
function askForToken(title) {
  $('video', HTMLVideoElement).pause();
  sharedView.hide();
  for (const id of ['trouble', 'board', 'recorded']) show($(id), false);
  show($('ask'), true);
  setText($('ask-title'), title);
  $('token').focus();
}

let latestRequest = 0; // only the response to the latest request is drawn
let timer = 0;

/** @returns {Promise<void>} */
async function refresh() {
  const request = ++latestRequest;
  const secret = linkSecret();
  const watchOnly = sharedOnly || secret !== null;
  clearTimeout(timer);
  try {
    if (watchOnly) {
      await (secret === null ? sharedView.refreshList(api, room) : sharedView.refreshLink(secret));
      if (request === latestRequest) for (const id of ['ask', 'trouble', 'board']) show($(id), false);
    } else {
      const list = await api.recordings(room);
      if (request === latestRequest) drawList(list);
      await describeRoom();
    }
  } catch (error) {
    if (request !== latestRequest) return;
    if (!watchOnly && asProblem(error).status === 403) {
      sharedOnly = true;
      return refresh();
    }
    drawProblem(asProblem(error));
  }
  const interval = recordings.some((r) => isRunning(r) || isComposing(r)) ? RUNNING_REFRESH_MS : REFRESH_MS;
  if (request === latestRequest) timer = window.setTimeout(poll, watchOnly ? SHARED_REFRESH_MS : interval);
}

/** Refreshes the list, unless the page is hidden or the token was rejected. */
function poll() {
  if (!document.hidden && ($('ask').hidden || !$('trouble').hidden)) refresh();
}

// ---- start ------------------------------------------------------------------------------

setTitle(`Recordings of ${room}`);
setText($('room'), room);
$('manage', HTMLAnchorElement).href = `${base}admin?room=${encodeURIComponent(room)}`;
$('rewind', HTMLAnchorElement).href = pageLink(base, 'play', room);
// The token goes through session storage, so that a copied link lacks it.
$('rewind').addEventListener('click', () => { if (credentials.token) new TabValue(`sluice.token:play:${room}`).value = credentials.token; });
onClick($('start'), () => runAction(async () => {
  const started = await api.startRecording(room, $select('start-layout').value);
  if ($('video', HTMLVideoElement).paused) view.draw(started);
}));
onClick($('compose'), () => runAction(compose));
onClick($('manifest'), () => runAction(saveManifest));
$('token-form').addEventListener('submit', (event) => {
  event.preventDefault();
  credentials.token = $input('token').value;
  me = null;
  sharedOnly = false;
  refresh();
});
$('change-token').addEventListener('click', () => {
  latestRequest++;
  askForToken('Enter another token.');
});
$('share').addEventListener('click', () => view.recording && new RecordingLinks(api, base, room, view.recording).openDialog(me?.authentication ?? true));
window.addEventListener('hashchange', () => location.reload()); // for a new link to the same recording
document.addEventListener('visibilitychange', poll);
refresh();
