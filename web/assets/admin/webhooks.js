/**
 * The Webhooks view of /admin: the status of each endpoint, and the dead letters of all nodes.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { confirmHarmless, notify, showText, timeText, unreachableText } from './widgets.js';
import { msText } from '../client/format.js';
import { $, $button, cloneTemplate, find, setText, show, writeRows } from '../shared/ui.js';
import { KeyedList, count, drawPill, onClick } from '../shared/widgets.js';

/** @typedef {API.DeadLetter & {node: string}} Letter a dead letter's ID is valid only on its node */

/** The list shows this many dead letters of each node at first, and this many more on request. */
const PAGE_SIZE = 50;

/** WebhooksView shows the endpoints and replays dead letters. */
export class WebhooksView {
  #page;
  #shown = PAGE_SIZE;
  /** @type {API.Webhook[]} */
  #webhooks = [];
  /** @type {Map<string, API.Pong>} the results of the last test, by endpoint */
  #pongs = new Map();
  /** @type {KeyedList<API.Webhook>} */
  #endpoints = new KeyedList($('webhooks'), () => cloneTemplate('webhook-template'), (row, webhook) => drawEndpoint(row, webhook, this.#pongs.get(webhook.id)));
  /** @type {KeyedList<Letter>} */
  #letters = new KeyedList($('letters'), (_, letter) => this.#createLetterRow(letter), (row, letter) => this.#drawLetter(row, letter));

  /** @param {import('./admin.js').Page} page */
  constructor(page) {
    this.#page = page;
    onClick($('test-webhooks'), () => page.run(async () => {
      this.#pongs.clear();
      const { items } = await page.api.testWebhooks();
      this.#pongs = new Map(items.map((pong) => [pong.webhook, pong]));
    }));
    onClick($('replay-all'), () => this.#replayAll());
    $('more-letters').addEventListener('click', () => {
      this.#shown += PAGE_SIZE;
      page.refresh();
    });
  }

  async refresh() {
    const { api } = this.#page;
    const { items, unreachable } = await api.webhooks();
    this.#webhooks = items;
    const nodes = this.#nodesWithLetters;
    const lists = await Promise.all(nodes.map((node) => api.deadLetters(node, this.#shown)));
    const letters = lists.flatMap((list, i) => list.items.map((letter) => ({ ...letter, node: nodes[i] })));
    this.#endpoints.update(items, (webhook) => webhook.id);
    this.#letters.update(letters, (letter) => `${letter.node}/${letter.id}`);
    showText($('webhooks-unreachable'), unreachableText(unreachable, 'figures and dead letters'));
    show($('no-webhooks'), items.length === 0);
    show($('test-webhooks'), items.length > 0);
    show($('dead-section'), items.length > 0);
    show($('no-letters'), letters.length === 0);
    show($('more-letters'), lists.some((list) => list.more));
    $button('replay-all').disabled = letters.length === 0;
  }

  get #nodesWithLetters() {
    const nodes = this.#webhooks.flatMap((webhook) => Object.keys(webhook.nodes).filter((node) => webhook.nodes[node].dead > 0));
    return [...new Set(nodes)].sort();
  }

  async #replayAll() {
    const total = this.#webhooks.reduce((n, webhook) => n + webhook.dead, 0);
    if (!await confirmHarmless(`Replay ${count(total, 'dead letter')}?`, 'The events are sent again with their original IDs, after the newer events of their rooms.', 'Replay all')) return;
    await this.#page.run(async () => {
      const results = await Promise.all(this.#nodesWithLetters.map((node) => this.#page.api.replayAll(node)));
      notify('good', `Queued ${count(results.reduce((n, result) => n + result.replayed, 0), 'event')} for delivery.`);
    });
  }

  /** @param {() => Letter} letter */
  #createLetterRow(letter) {
    const row = cloneTemplate('letter-template');
    onClick(find(row, '.replay'), () => this.#page.run(() => this.#page.api.replay(letter().node, letter().id), 'Queued the event for delivery.'));
    return row;
  }

  /** @param {HTMLElement} row @param {Letter} letter */
  #drawLetter(row, letter) {
    const name = `${letter.event.type ?? 'Event'} in ${letter.room}`;
    const webhook = this.#webhooks.find(({ id }) => id === letter.webhook);
    const clustered = Object.keys(webhook?.nodes ?? {}).length > 1;
    setText(find(row, '.name'), name);
    setText(find(row, '.reason'), reasonText(letter));
    setText(find(row, '.about'), [timeText(letter.died), webhook?.url ?? letter.webhook, clustered && `on ${letter.node}`].filter(Boolean).join(' · '));
    setText(find(row, 'pre'), JSON.stringify(letter.event, null, 2));
    find(row, '.replay').ariaLabel = `Replay ${name}`;
  }
}

/** @param {API.DeadLetter} letter */
function reasonText({ reason, tries, error }) {
  if (reason === 'expired') return 'Expired: it waited longer than --webhook-max-age.';
  if (reason === 'overflow') return 'Dropped from a full queue.';
  return `Refused ${count(tries, 'time')}${error ? `: ${error}` : '.'}`;
}

/** An endpoint that refuses events is still "well", so the last attempt counts too. @param {API.WebhookStatus} status */
function stateOf({ state, last_failure: failure, last_success: success }) {
  if (state === 'away') return ['bad', 'Unavailable'];
  return failure && failure > (success ?? '') ? ['warn', 'Last attempt failed'] : ['good', 'Available'];
}

/** @param {HTMLElement} row @param {API.Webhook} webhook @param {API.Pong} [pong] */
function drawEndpoint(row, webhook, pong) {
  const [tone, state] = stateOf(webhook);
  setText(find(row, '.name'), webhook.url);
  drawPill(find(row, '.state'), tone, state);
  setText(find(row, '.about'), webhook.last_success ? `Last delivery: ${timeText(webhook.last_success)}` : 'No delivery yet');
  const failed = Object.values(webhook.failed).reduce((a, b) => a + b, 0);
  writeRows(find(row, '.values'), [['Delivered', `${webhook.sent}`], ['Waiting', `${webhook.backlog}`], ['Failed attempts', `${failed}`], ['Dead letters', `${webhook.dead}`]]);
  showText(find(row, '.failure'), [
    webhook.last_failure && `Last failure, ${timeText(webhook.last_failure)}: ${webhook.last_error}`,
    tone !== 'good' && webhook.oldest && `Oldest waiting event: ${timeText(webhook.oldest)}`,
    webhook.next_try && `Next attempt: ${timeText(webhook.next_try)}`,
  ].filter(Boolean).join('\n'));
  showText(find(row, '.test'), pong ? `The test event ${pong.ok ? `was accepted in ${msText(pong.took_ms)}.` : `failed: ${pong.error}`}` : '');
  find(row, '.test').classList.toggle('bad-text', pong?.ok === false);
  const nodes = Object.entries(webhook.nodes);
  show(find(row, 'details'), nodes.length > 1);
  writeRows(find(row, '.rows'), nodes.map(([node, s]) => [node, `${stateOf(s)[1]}, ${s.sent} delivered, ${s.backlog} waiting, ${count(s.dead, 'dead letter')}`]));
}
