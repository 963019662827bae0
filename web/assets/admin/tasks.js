/**
 * The dialog of /admin that sets up a broadcast, a meeting or a camera from a preset.
 * @module
 */
/** @import * as API from '../../types/api.js' */
/** @import { Setup } from './ready.js' */
import { onSubmit, showFormProblem } from './widgets.js';
import { Problem, asProblem } from '../client/problem.js';
import { $, $input, setText, show } from '../shared/ui.js';
import { problemText } from '../shared/widgets.js';

/** @type {API.RoomChange} no invite to such a room, and no later password, lets a viewer publish */
const STREAM = { wait: true, hls: true, guests: ['subscribe'] };
const TASKS = {
  broadcast: { heading: 'New broadcast', access: 'public', preset: STREAM },
  meeting: { heading: 'New meeting', access: 'private', preset: {} },
  camera: { heading: 'Add camera', access: 'private', preset: STREAM },
};

/** @typedef {keyof typeof TASKS} Task */

const form = () => $('task-form', HTMLFormElement);
const accessField = () => /** @type {RadioNodeList} */ (form().elements.namedItem('access'));

/** Suggests a room name. It is empty for a title without Latin letters or digits. @param {string} title */
const nameFor = (title) => title.normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase().replace(/[^a-z0-9]+/g, '-').slice(0, 64).replace(/^-|-$/g, '');

/** Reports whether a failed request may have taken effect. @param {unknown} error */
const isUncertain = (error) => asProblem(error).status === 0 || asProblem(error).status >= 500;

const CANCELED = new Problem({ status: 400, detail: 'The setup was canceled.' });

/** TaskDialog creates a room together with its stream key, source or invites. Closing it meanwhile removes the room. */
export class TaskDialog {
  #page;
  #dialog = $('task-dialog', HTMLDialogElement);
  /** @type {Task} */
  #task = 'broadcast';
  #nameChosen = false;
  #openCount = 0;
  /** @type {Map<string, string>} the Idempotency-Key of each request for a room whose outcome is unknown, by body */
  #keys = new Map();

  /** @param {import('./admin.js').Page} page @param {(setup: Setup) => void} onReady */
  constructor(page, onReady) {
    this.#page = page;
    for (const task of Object.keys(TASKS)) $(`new-${task}`).addEventListener('click', () => this.#open(/** @type {Task} */ (task)));
    $('task-cancel').addEventListener('click', () => this.#dialog.close());
    $('task-name').addEventListener('input', () => { this.#nameChosen = $input('task-name').value !== ''; });
    $('task-title').addEventListener('input', () => { if (!this.#nameChosen) $input('task-name').value = nameFor($input('task-title').value); });
    onSubmit(form(), async () => {
      try {
        const setup = await this.#create(this.#task, new FormData(form()));
        form().reset(); // a camera's URL may have a password
        this.#dialog.close();
        onReady(setup);
      } catch (error) {
        if (error === CANCELED) return;
        if (asProblem(error).problem !== 'room-exists') throw error;
        showFormProblem(form(), 'A room of this name already exists. Choose another name.', 'name');
      }
    });
  }

  /** Opens the task that the URL's parameter "new" names, once. */
  openFromURL() {
    const url = new URL(location.href);
    const task = url.searchParams.get('new') ?? '';
    if (!Object.hasOwn(TASKS, task)) return;
    url.searchParams.delete('new');
    history.replaceState(null, '', url);
    this.#open(/** @type {Task} */ (task));
  }

  get #secured() {
    return this.#page.me?.authentication !== false;
  }

  /** @param {Task} task */
  #open(task) {
    this.#task = task;
    this.#openCount++;
    this.#keys.clear();
    this.#nameChosen = false;
    form().reset();
    showFormProblem(form(), '');
    setText($('task-heading'), TASKS[task].heading);
    for (const part of form().querySelectorAll('fieldset')) {
      part.disabled = !part.dataset.tasks?.includes(task) || ('secured' in part.dataset && !this.#secured);
      show(part, !part.disabled);
    }
    $input('task-private').disabled = !this.#secured;
    accessField().value = this.#secured ? TASKS[task].access : 'public';
    show($('task-ffmpeg'), task !== 'meeting' && this.#page.me?.ffmpeg === false);
    show($('task-open'), !this.#secured);
    this.#dialog.showModal();
  }

  /** Repeats the request once if its response is lost. So does the user's next attempt. @param {API.RoomChange} settings */
  async #createRoom(settings) {
    const body = JSON.stringify(settings);
    const key = this.#keys.get(body) ?? crypto.getRandomValues(new Uint32Array(4)).join('-'); // randomUUID needs HTTPS
    this.#keys.delete(body);
    const send = () => this.#page.api.create(settings, key);
    try {
      return await send().catch((error) => (isUncertain(error) ? send() : Promise.reject(error)));
    } catch (error) {
      if (isUncertain(error)) this.#keys.set(body, key);
      throw error;
    }
  }

  /** @param {Task} task @param {FormData} input @returns {Promise<Setup>} */
  async #create(task, input) {
    const { api } = this.#page;
    const openCount = this.#openCount;
    const throwIfCanceled = () => { if (!this.#dialog.open || openCount !== this.#openCount) throw CANCELED; };
    /** @param {string} field */
    const text = (field) => String(input.get(field) ?? '').trim();
    // An open node offers no private choice, so its cameras must not stay public once it is secured.
    const access = this.#secured || text('access') === 'listed' ? text('access') : TASKS[task].access;
    const room = await this.#createRoom({
      ...TASKS[task].preset,
      name: text('name') || null,
      title: text('title'),
      public: ['public', 'listed'].includes(access),
      listed: access === 'listed',
      waiting_room: input.has('waiting_room'),
      record: input.has('record') ? 'auto' : 'off',
      member_proof: this.#secured ? 'token' : null,
    });
    /** @type {Setup} */
    const setup = { task, room };
    try {
      throwIfCanceled();
      if (this.#secured && (task === 'meeting' || access === 'private') && room.public) {
        throw new Problem({ status: 0, detail: 'Anyone could watch, because this name matches the node’s --public-rooms. Choose another name.' });
      }
      if (task === 'broadcast') setup.key = (await api.createStreamKey(room.name)).secret;
      if (task === 'camera') await api.putSource(room.name, { url: text('url'), on_demand: input.has('on_demand') });
      if (this.#secured && !room.public) {
        if (task === 'meeting') setup.speakers = await api.createInvite(room.name, { name: 'Participants' });
        if (task !== 'meeting' || input.has('webinar')) setup.viewers = await api.createInvite(room.name, { name: 'Viewers', grants: ['subscribe'] });
      }
      throwIfCanceled();
      return setup;
    } catch (error) {
      await api.deleteRoom(room.name).catch((failure) => { // frees the name for the next attempt
        throw new Problem({ status: 0, detail: `${problemText(error)} The unfinished room “${room.name}” could not be removed: ${problemText(failure)} Delete it from the list.` });
      });
      throw error;
    }
  }
}
