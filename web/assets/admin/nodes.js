/**
 * The Nodes view of /admin: the state and load of each node, and draining and removing it.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { hasLimit } from './capacity.js';
import { NodeCharts } from './nodecharts.js';
import { confirmHarmless, notify, onSubmit, showFormProblem, showText } from './widgets.js';
import { percentText, plainText } from '../client/format.js';
import { bytesText } from '../shared/recordingformat.js';
import { $, $input, $select, cloneTemplate, find, setText, show, writeRows } from '../shared/ui.js';
import { KeyedList, confirmDialog, count, drawPill, onClick } from '../shared/widgets.js';

/** @typedef {{version?: string, reloadError?: string, overload?: string, memory?: API.Node['memory'], history?: API.Node['history'], loadedAt?: number, drain?: API.Drain, loading?: boolean}} Details what only the node itself can report */

/** How often each node is asked for its memory and history. */
const DETAILS_INTERVAL_MS = 5000;
const DISKS_INTERVAL_MS = 30000;
const STATES = { up: ['good', 'Up'], draining: ['warn', 'Draining'], dead: ['bad', 'Dead'] };
const PHASES = { none: 'Starting the drain', moving: 'Moving rooms', leaving: 'Waiting for sessions to leave', closing: 'Closing the remaining sessions' };

/** A node that restarts may have another version. @param {API.Node} node */
const incarnation = (node) => `${node.id}/${node.inc}`;

/** @param {API.Node} node */
const isReporting = (node) => node.heard && node.state !== 'dead';

/** NodesView lists the nodes. A standalone node is a cluster of one. */
export class NodesView {
  #page;
  #dialog = $('drain-dialog', HTMLDialogElement);
  #form = $('drain-form', HTMLFormElement);
  /** @type {KeyedList<API.Node>} */
  #list = new KeyedList($('nodes'), (id, node) => this.#createRow(id, node), (row, node) => this.#drawRow(row, node));
  /** @type {API.Node[]} */
  #nodes = [];
  /** @type {string | null} */
  #leader = null;
  /** @type {Map<string, Details>} by incarnation */
  #details = new Map();
  /** @type {Map<string, API.NodeStorage>} each node's last report, which stays when the node is down */
  #disks = new Map();
  #nextDisksAt = 0;
  /** @type {WeakMap<HTMLElement, NodeCharts>} by row */
  #charts = new WeakMap();
  /** The node that the dialog is about. */
  #target = '';

  /** @param {import('./admin.js').Page} page */
  constructor(page) {
    this.#page = page;
    $('drain-cancel').addEventListener('click', () => this.#dialog.close());
    onSubmit(this.#form, async () => {
      const id = this.#target;
      await page.api.drain(id, { deadline: $select('drain-deadline').value || undefined, publishers: $input('drain-kick').checked ? 'kick' : 'wait' });
      this.#dialog.close();
      notify('good', `Started to drain ${id}.`);
      page.refresh();
    });
  }

  async refresh() {
    const [cluster, { items: nodes }] = await Promise.all([this.#page.api.cluster(), this.#page.api.nodes()]);
    this.#nodes = nodes;
    this.#leader = cluster.leader;
    this.#details = new Map(nodes.map((node) => [incarnation(node), this.#details.get(incarnation(node)) ?? {}]));
    for (const node of nodes) this.#loadDetails(node); // not awaited: a node that hangs must not delay the others
    this.#loadDisks();
    this.#list.update(nodes, (node) => node.id);
    /** @param {'rooms' | 'sessions'} key */
    const sum = (key) => String(nodes.filter(isReporting).reduce((n, node) => n + node[key], 0));
    const up = nodes.filter((node) => node.state === 'up' && node.heard);
    writeRows($('node-figures'), [
      ['Nodes up', `${up.length} of ${nodes.length}`],
      nodes.length === 1 ? ['Load', percentText(nodes[0].load)] : ['Leader', cluster.leader ?? 'None'],
      ['Rooms', sum('rooms')],
      ['Sessions', sum('sessions')],
    ]);
    showText($('cluster-warnings'), [
      !cluster.quorum && 'The registry has no quorum. Running sessions continue, but rooms cannot be opened, changed or moved.',
      cluster.version_skew > 0 && 'The nodes run different registry versions. Newer features are refused until all are upgraded.',
    ].filter(Boolean).join('\n'));
    show($('single-node'), nodes.length === 1);
  }

  async #loadDisks() {
    if (performance.now() < this.#nextDisksAt) return;
    this.#nextDisksAt = performance.now() + DISKS_INTERVAL_MS;
    const storage = await this.#page.api.storage().catch(() => null); // the Storage view reports failures
    for (const disk of storage?.nodes.filter(hasLimit) ?? []) this.#disks.set(disk.node, disk);
  }

  /** @param {API.Node} node */
  async #loadDetails(node) {
    const details = this.#details.get(incarnation(node)) ?? {};
    details.version ??= node.version;
    if (node.state !== 'draining') details.drain = undefined;
    const due = details.loadedAt === undefined || performance.now() - details.loadedAt >= DETAILS_INTERVAL_MS;
    if (details.loading || !isReporting(node) || (!due && node.state !== 'draining')) return;
    details.loading = true;
    try {
      if (due) {
        const { version = '', memory, history, overload, reload_error: reloadError } = await this.#page.api.node(node.id);
        Object.assign(details, { version, memory, history, overload, reloadError, loadedAt: performance.now() });
      }
      if (node.state === 'draining') details.drain = await this.#page.api.drainProgress(node.id);
    } catch {
      details.drain = undefined; // the next refresh asks again, and shows the node's state if it is down
    }
    details.loading = false;
    this.#list.update(this.#nodes, ({ id }) => id);
  }

  /** @param {string} id @param {() => API.Node} node */
  #createRow(id, node) {
    const row = cloneTemplate('node-template');
    row.dataset.node = id;
    this.#charts.set(row, new NodeCharts(find(row, '.small-charts')));
    setText(find(row, '.name'), id);
    find(row, '.remove').ariaLabel = `Remove ${id}`;
    onClick(find(row, '.drain'), async () => (node().state === 'draining' ? this.#undrain(id) : this.#askToDrain(id)));
    onClick(find(row, '.remove'), () => this.#remove(id));
    return row;
  }

  /** @param {HTMLElement} row @param {API.Node} node */
  #drawRow(row, node) {
    const { version, memory, history, overload, reloadError, drain } = this.#details.get(incarnation(node)) ?? {};
    const [alone, dead, draining] = [this.#nodes.length === 1, node.state === 'dead', node.state === 'draining'];
    const [tone, state] = !dead && !node.heard ? ['warn', 'Not reporting'] : STATES[node.state];
    drawPill(find(row, '.state'), tone, state === 'Draining' && drain?.phase === 'drained' ? 'Drained' : state);
    show(find(row, '.leader'), !alone && node.id === this.#leader);
    show(find(row, '.full'), isReporting(node) && node.full && !draining);
    setText(find(row, '.about'), [!alone && (node.role === 'voter' ? 'Voter' : 'Does not vote'), node.region && `Region ${node.region}`, node.url].filter(Boolean).join(' · '));
    const report = isReporting(node) ? node : undefined;
    const free = report && this.#disks.get(node.id)?.dvr_free_bytes;
    const held = report && memory;
    writeRows(find(row, '.values'), [
      ['Load', percentText(report?.load)],
      ['Memory', percentText(held?.usage)],
      ['Rooms', plainText(report?.rooms)],
      ['Sessions', plainText(report?.sessions)],
      ['Free disk', plainText(typeof free === 'number' ? bytesText(free) : undefined)],
      ['Version', plainText(version)],
    ]);
    showText(find(row, '.overload'), report && overload ? `Overloaded. ${overload}` : '');
    this.#charts.get(row)?.draw(report && history);
    const largest = held?.rooms.map(({ name, bytes }) => `${name} (${bytesText(bytes)})`).join(', ');
    showText(find(row, '.largest'), largest ? `Rooms with the most memory: ${largest}` : '');
    showText(find(row, '.reload'), report && reloadError ? `The configuration was not reloaded, so the previous one applies: ${reloadError}` : '');
    showText(find(row, '.progress'), draining && drain ? progressText(drain) : '');

    const drainButton = find(row, '.drain', HTMLButtonElement);
    setText(drainButton, draining ? 'Undo drain' : 'Drain');
    drainButton.ariaLabel = draining ? `Undo drain of ${node.id}` : `Drain ${node.id}`;
    drainButton.disabled = dead;
    const removeButton = find(row, '.remove', HTMLButtonElement);
    show(removeButton, !alone);
    removeButton.disabled = !dead;
    removeButton.title = dead ? '' : 'Stop the node first';
  }

  /** @param {string} id */
  #askToDrain(id) {
    const last = !this.#nodes.some((node) => node.id !== id && node.state === 'up' && node.heard);
    this.#target = id;
    this.#form.reset();
    showFormProblem(this.#form, '');
    setText($('drain-title'), `Drain ${id}?`);
    setText($('drain-detail'), last
      ? 'No other node can take over. Nobody can start to publish or watch until you undo the drain, and a load balancer may stop routing to this page.'
      : 'Its rooms and sessions move to other nodes, and it accepts no new ones. It keeps running until you stop it.');
    show($('drain-kick-field'), !last);
    this.#dialog.showModal();
  }

  /** @param {string} id */
  async #undrain(id) {
    if (!await confirmHarmless(`Undo the drain of ${id}?`, 'It accepts rooms and sessions again. Those that have moved do not move back.', 'Undo drain')) return;
    await this.#page.run(() => this.#page.api.undrain(id), `${id} accepts sessions again.`);
  }

  /** @param {string} id */
  async #remove(id) {
    const held = this.#disks.get(id)?.dvr_bytes;
    const detail = [
      'The node and its vote leave the cluster. DVR video, recordings and webhook events that exist only on its disk are no longer available.',
      `How much that is cannot be determined while the node is down.${held ? ` It last reported ${bytesText(held)} of DVR video.` : ''}`,
      'The files on its disk are not erased. Video on other nodes and in an object store stays available.',
    ].join('\n\n');
    if (!await confirmDialog(`Remove ${id}?`, detail, 'Remove')) return;
    await this.#page.run(() => this.#page.api.removeNode(id), `Removed ${id}.`);
  }
}

/** @param {API.Drain} drain */
function progressText({ phase, rooms_left: rooms, sessions_left: sessions, plain_publishers: encoders, eta_s: seconds }) {
  if (phase === 'drained') return 'The drain is complete. The node can be stopped.';
  const stuck = encoders > 0 ? ` ${count(encoders, 'publisher')} cannot be asked to reconnect.` : '';
  const time = seconds < 120 ? count(seconds, 'second') : count(Math.round(seconds / 60), 'minute');
  return `${PHASES[phase]}: ${count(rooms, 'room')} and ${count(sessions, 'session')} left, ${time} until the deadline.${stuck}`;
}
