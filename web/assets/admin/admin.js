/**
 * The /admin page: signs the user in and out, selects the view that the URL names, and keeps it up to date.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { AnalyticsView } from './analyticsview.js';
import { NodesView } from './nodes.js';
import { OperatorAPI } from './operatorapi.js';
import { RecordingsView } from './recordingsview.js';
import { RevocationsView } from './revocations.js';
import { RoomsView } from './rooms.js';
import { StorageView } from './storageview.js';
import { WebhooksView } from './webhooks.js';
import { notify, restrict, showText } from './widgets.js';
import { Credentials } from '../shared/credentials.js';
import { asProblem } from '../client/problem.js';
import { $, $input, parseLocation, setText, setTitle, show } from '../shared/ui.js';
import { problemText } from '../shared/refusals.js';
import { drawPill } from '../shared/widgets.js';

/**
 * @typedef {object} Page what the page provides to its views
 * @property {OperatorAPI} api
 * @property {string} base
 * @property {Credentials} credentials
 * @property {API.Me | null} me null until it is known
 * @property {boolean | null} operator whether the token has "admin" on all rooms; null until it is known
 * @property {() => Promise<void>} refresh
 * @property {(url: string) => Promise<void>} navigate shows another view or room without loading the page again
 * @property {(action: () => Promise<unknown>, done?: string) => Promise<void>} run runs an action, reports its result and
 *     refreshes the view
 */

const REFRESH_MS = 1000;
const ALL_ROOMS = 'on all rooms (*)';

const { base } = parseLocation('');
const credentials = new Credentials('admin');
/** @type {Page} */
const page = { api: new OperatorAPI(base, () => credentials.token), base, credentials, me: null, operator: null, refresh, navigate, run };

const rooms = new RoomsView(page);
const tabs = [
  { name: 'rooms', view: rooms, needsOperator: false },
  { name: 'recordings', view: new RecordingsView(page), needsOperator: false },
  { name: 'storage', view: new StorageView(page), needsOperator: false },
  { name: 'analytics', view: new AnalyticsView(page), needsOperator: false },
  { name: 'nodes', view: new NodesView(page), needsOperator: true },
  { name: 'webhooks', view: new WebhooksView(page), needsOperator: true },
  { name: 'revocations', view: new RevocationsView(page), needsOperator: false },
].map((tab) => ({ ...tab, link: /** @type {HTMLAnchorElement} */ ($('tabs').querySelector(`[data-view=${tab.name}]`)) }));

const currentTab = () => tabs.find((tab) => tab.name === parseLocation('').query.get('view')) ?? tabs[0];

/** @type {Page['run']} */
async function run(action, done = '') {
  notify('good', '');
  try {
    await action();
    if (done) notify('good', done);
  } catch (error) {
    notify('bad', problemText(error));
  }
  await refresh();
  restoreFocus();
}

/** Keeps the focus in the view when the control that had it is gone. */
function restoreFocus() {
  if (document.activeElement === document.body) $('board').focus({ preventScroll: true });
}

/** Draws the tabs and the caller, and hides the other views. */
function drawFrame() {
  const current = currentTab();
  if (current.view !== rooms) rooms.leave();
  setTitle(rooms.title ?? current.link.textContent);
  for (const tab of tabs) {
    tab.link.ariaCurrent = tab === current ? 'page' : null;
    restrict(tab.link, tab.needsOperator && page.operator === false ? 'admin' : '', ALL_ROOMS);
    if (tab !== current) show($(`${tab.name}-view`), false);
  }
  show($('tabs-note'), page.operator === false);
  showText($('caller'), page.me?.name || page.me?.identity || '');
  show($('sign-out'), credentials.token !== '');
}

/** @param {import('../client/problem.js').Problem | null} error why the view could not be loaded */
function drawResult(error) {
  const refused = error?.status === 401 || error?.status === 403 || error?.problem === 'too-many-failures';
  const { name, needsOperator } = currentTab();
  drawPill($('state'), error ? 'bad' : 'good', error ? (refused ? 'No access' : 'No response') : 'Connected');
  showText($('outdated'), error && !refused ? `This view is not up to date. ${problemText(error)}` : '');
  const wasHidden = $('ask').hidden;
  show($('ask'), refused);
  show($('board'), !refused);
  if (!refused) return;
  rooms.leave();
  if (error.status === 401) credentials.stopRemembering(); // the other pages would keep sending it
  if (wasHidden) $('token').focus();
  const room = parseLocation('').query.get('room');
  const forbidden = room ? `This token does not administer the room “${room}”.` : `This token cannot list ${name}.`;
  setText($('ask-title'), error.status === 403 ? forbidden : 'This page needs a token.');
  setText($('ask-detail'), `Enter the admin key, which “sluice init” has saved in admin.txt and keys.txt, or any token with the “admin” grant ${needsOperator ? ALL_ROOMS : 'on the rooms to show'}.`);
  const reason = error.problem === 'invalid-token' ? 'Wrong key. The admin key is in admin.txt, in the folder where you ran “sluice init”. It is also in keys.txt there, before “* all”.' : problemText(error);
  showText($('ask-problem'), (error.status !== 403 && credentials.token) || error.problem === 'origin-refused' ? reason : '');
}

async function load() {
  const tab = currentTab();
  let error = null;
  try {
    page.me ??= await page.api.me();
    page.operator ??= await page.api.isOperator();
    await tab.view.refresh();
    show($(`${tab.name}-view`), true);
  } catch (caught) {
    error = asProblem(caught);
  }
  drawFrame();
  if (tab === currentTab()) drawResult(error);
}

/** @type {Promise<void> | null} */
let refreshing = null;
let loadedAt = 0;
let refreshQueued = false; // a refresh was requested while one was running

/** Reloads the view. It resolves once a load that began after this call has finished. */
function refresh() {
  refreshQueued = true;
  refreshing ??= (async () => {
    while (refreshQueued) {
      refreshQueued = false;
      loadedAt = performance.now();
      await load();
    }
    refreshing = null;
  })();
  return refreshing;
}

/** A refused token is not retried, because the node limits failed attempts by address. */
function poll() {
  const { view } = currentTab();
  const isDue = !('intervalMs' in view) || performance.now() - loadedAt > view.intervalMs - REFRESH_MS / 2;
  if (isDue && !document.hidden && !refreshing && $('ask').hidden) refresh();
}

function showCurrentTab() {
  drawFrame();
  return refresh();
}

/** @type {Page['navigate']} */
async function navigate(url) {
  const isNew = new URL(url, location.href).href !== location.href;
  if (isNew) history.pushState(null, '', url);
  await showCurrentTab();
  if (isNew) scrollTo(0, 0);
  restoreFocus();
}

document.addEventListener('click', (event) => {
  const link = event.target instanceof Element && event.target.closest('a[data-view], a[data-navigate][href]');
  if (!(link instanceof HTMLAnchorElement)) return;
  if (!link.ariaDisabled && (event.ctrlKey || event.metaKey || event.shiftKey)) return; // opens another tab or window
  event.preventDefault();
  if (!link.ariaDisabled) navigate(link.href);
});
$('token-form').addEventListener('submit', async (event) => {
  event.preventDefault();
  credentials.token = $input('token').value;
  $input('token').value = '';
  page.me = null;
  page.operator = null;
  page.api.forgetGrants();
  await refresh();
  if ($input('stay').checked && $('ask').hidden) credentials.remember();
});
$('sign-out').addEventListener('click', () => {
  credentials.forgetAll();
  location.reload(); // discards everything that the token has loaded
});
$('dismiss').addEventListener('click', () => notify('good', ''));
window.addEventListener('storage', () => { if (credentials.signedOutElsewhere) location.reload(); });
window.addEventListener('popstate', showCurrentTab);
document.addEventListener('visibilitychange', poll);
setInterval(poll, REFRESH_MS);
showCurrentTab();
