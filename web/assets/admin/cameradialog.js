/**
 * The dialog of /admin that adds or edits a camera. It stays open to show the picture or the fault.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { CameraDraft } from './cameradraft.js';
import { DVRFields } from './dvrfields.js';
import { confirmCertificate } from './certificate.js';
import { splitLogin } from './endpoint.js';
import { suggestName } from './names.js';
import { MAX_ROOMS } from './operatorapi.js';
import { Preview } from './preview.js';
import { faultDetail, faultText } from './remotestate.js';
import { sourceLabel } from './roomstatus.js';
import { onSubmit, showFormProblem, showText } from './widgets.js';
import { asProblem } from '../client/problem.js';
import { $, $input, $select, setText, show } from '../shared/ui.js';
import { problemText } from '../shared/refusals.js';
import { onClick } from '../shared/widgets.js';

/** @typedef {'input' | 'verifying' | 'refused' | 'connecting' | 'failed' | 'connected'} Phase */

/** The phases in which the node does not have the form's settings. */
const UNSAVED = ['input', 'verifying', 'refused'];

/** The field to correct for a cause. @type {Record<string, string>} */
const FIELDS = { unauthorized: 'secret', unreachable: 'url', refused: 'url' };

const form = () => $('camera-form', HTMLFormElement);

/** CameraDialog removes a new camera when it is canceled before that has connected. */
export class CameraDialog {
  #page;
  #dialog = $('camera-dialog', HTMLDialogElement);
  #preview;
  #dvr;
  /** @type {CameraDraft | null} */
  #draft = null;
  /** @type {Phase} */
  #phase = 'input';
  /** @type {API.Remote | null} the source, as it was when it last had a fault */
  #failed = null;
  /** Whether an edit is tried before it replaces the stored settings, which cannot be read back. */
  #verifies = true;

  /** @param {import('./admin.js').Page} page @param {(room: string) => void} onDone */
  constructor(page, onDone) {
    this.#page = page;
    this.#preview = new Preview(page, $('camera-picture'));
    this.#dvr = new DVRFields(page, form());
    suggestName($input('camera-title'), $input('camera-name'));
    $('camera-url').addEventListener('change', moveLogin);
    form().addEventListener('input', () => this.#draw(this.#phase));
    onSubmit(form(), () => this.#connect());
    $('camera-force').addEventListener('click', () => {
      this.#verifies = false;
      form().requestSubmit();
    });
    onClick($('camera-trust'), () => this.#trust());
    onClick($('camera-another'), () => page.run(() => this.add($select('camera-room').value)));
    $('camera-cancel').addEventListener('click', () => this.#dialog.close());
    for (const id of ['camera-done', 'camera-keep']) {
      $(id).addEventListener('click', () => {
        if (this.#draft?.stored) onDone(this.#draft.stored.room.name);
        this.#draft = null;
        this.#dialog.close();
      });
    }
    this.#dialog.addEventListener('close', () => { if (!this.#dialog.open) this.#reset(); });
  }

  /** @param {string} [room] by default, the camera gets a new one */
  async add(room = '') {
    const { items } = await this.#page.api.rooms(MAX_ROOMS);
    const options = items.filter((r) => !r.e2ee).map((r) => new Option(`${r.title ? `${r.title} · ` : ''}${r.name}${r.public ? ' (public)' : ''}`, r.name));
    if (room && !options.some((option) => option.value === room)) options.push(new Option(room));
    for (const option of options) option.defaultSelected = option.value === room;
    $select('camera-room').replaceChildren(new Option('A new room', ''), ...options);
    this.#open('Add camera', null);
    this.#dvr.estimate();
    $('camera-title').focus();
  }

  /** @param {API.Room} room @param {API.Remote} source */
  edit(room, source) {
    this.#open(`Edit ${sourceLabel(room, source)}`, { room, source });
    $('camera-password').focus();
  }

  /** Shows what has become of the latest attempt. */
  async refresh() {
    const { api } = this.#page;
    const stored = this.#draft?.stored;
    if (!stored || UNSAVED.includes(this.#phase)) return;
    const { room } = stored;
    const [sources, grants] = await Promise.all([api.remotes(room.name, 'sources'), api.grants(room.name)]);
    if (stored !== this.#draft?.stored) return;
    const source = sources.find(({ name }) => name === stored.source.name);
    if (source) this.#drawSource(room, source, grants);
    else showFormProblem(form(), 'Someone has deleted this camera.');
  }

  /** @param {string} heading @param {CameraDraft['stored']} stored */
  #open(heading, stored) {
    const secured = this.#page.me?.authentication !== false;
    this.#reset();
    this.#draft = new CameraDraft(this.#page, stored);
    this.#verifies = stored !== null;
    setText($('camera-heading'), heading);
    $input('camera-url').required = !stored;
    $input('camera-url').placeholder = stored ? `Unchanged: ${stored.source.target}` : 'rtsp://192.168.1.20/stream1';
    $input('camera-on-demand').checked = Boolean(stored?.source.on_demand);
    setText($('camera-url-help'), stored ? 'The path is hidden, because it can be a secret. The user and password are kept for the same scheme, host and port; for another, enter them again. To change the user, also enter the address.' : 'The RTSP URL from the camera’s manual, or a WHEP URL with its token as the password.');
    $select('camera-access').options[0].disabled = !secured;
    $select('camera-access').value = secured ? 'private' : 'public';
    show($('camera-open'), !secured);
    show($('camera-ffmpeg'), this.#page.me?.ffmpeg === false);
    this.#draw('input');
    if (!this.#dialog.open) this.#dialog.showModal();
  }

  #reset() {
    const draft = this.#draft;
    if (draft && this.#phase !== 'connected') this.#page.run(() => draft.discard());
    this.#draft = null;
    this.#preview.stop();
    form().reset();
    this.#dvr.write(null);
    showFormProblem(form(), '');
  }

  async #connect() {
    const draft = this.#draft;
    if (!draft) return;
    moveLogin();
    this.#preview.stop();
    this.#draw(this.#verifies ? 'verifying' : 'input');
    try {
      await draft.save(new FormData(form()), this.#verifies);
    } catch (error) {
      if (draft === this.#draft) this.#draw(asProblem(error).problem === 'source-failed' ? 'refused' : 'input');
      throw error;
    }
    if (draft === this.#draft) this.#draw('connecting');
    else await draft.discard(); // the dialog was canceled meanwhile
  }

  async #trust() {
    const [draft, source] = [this.#draft, this.#failed];
    if (!draft || !source || !await confirmCertificate(source)) return;
    try {
      await draft.change({ fingerprint: source.seen_fingerprint });
      if (draft !== this.#draft) return;
      showFormProblem(form(), '');
      this.#draw('connecting');
    } catch (error) {
      showFormProblem(form(), problemText(error));
    }
  }

  /** @param {API.Room} room @param {API.Remote} source @param {string[] | undefined} grants */
  #drawSource(room, source, grants) {
    if (UNSAVED.includes(this.#phase)) return; // the next attempt has begun
    if (source.state === 'live' || source.on_demand) this.#preview.play(room, grants, source.name); // this starts an on-demand source
    const saved = this.#draft?.isNew ? '' : 'The new settings are saved. ';
    const fault = source.cause ? `${saved}${faultText(source)}\n${faultDetail(source)}`.trim() : '';
    if (this.#phase === 'connected') {
      showText($('camera-problem'), fault);
    } else if (source.state === 'live') {
      showFormProblem(form(), fault);
      setText($('camera-heading'), `${sourceLabel(room, source)} is connected`);
      this.#draw('connected');
      $('camera-done').focus();
    } else if (fault) {
      if (this.#phase === 'failed') showText($('camera-problem'), fault); // the user may be typing
      else showFormProblem(form(), fault, FIELDS[source.cause ?? '']);
      this.#failed = source;
      this.#draw('failed');
    }
  }

  /** @param {Phase} phase */
  #draw(phase) {
    if (!this.#draft) return;
    this.#phase = phase;
    const { isNew, stored, removedSecret } = this.#draft;
    const connected = phase === 'connected';
    $input('camera-user').disabled = !isNew && $input('camera-url').value === '';
    const keepsLogin = this.#draft.keepsLogin($input('camera-url').value.trim());
    for (const id of ['camera-user', 'camera-password']) $input(id).placeholder = keepsLogin ? 'Unchanged' : '';
    $input('camera-password').required = !isNew && removedSecret && $input('camera-user').value.trim() !== '';
    show($('camera-shared'), $select('camera-room').value !== '');
    for (const id of ['camera-names', 'camera-place']) {
      $(id, HTMLFieldSetElement).disabled = stored !== null;
      show($(id), isNew);
    }
    for (const id of ['camera-access-field', 'camera-record-field', 'camera-dvr-fields']) show($(id), $select('camera-room').value === '');
    for (const id of ['camera-fields', 'camera-cancel', 'camera-connect']) show($(id), !connected);
    for (const id of ['camera-result', 'camera-done']) show($(id), connected);
    show($('camera-another'), connected && isNew);
    show($('camera-keep'), isNew && (phase === 'failed' || phase === 'connecting'));
    show($('camera-trust'), phase === 'failed' && Boolean(this.#failed?.seen_fingerprint));
    show($('camera-force'), phase === 'refused');
    const hasDVR = isNew && $select('camera-room').value === '' ? $select('camera-dvr').value !== '' : Boolean(stored?.room.dvr);
    show($('camera-gaps'), hasDVR && $input('camera-on-demand').checked);
    showText($('camera-progress'), phase === 'verifying' || phase === 'connecting' ? 'Connecting to the camera…' : '');
    setText($('camera-cancel'), isNew || phase === 'input' || phase === 'refused' ? 'Cancel' : 'Close');
    const action = isNew ? 'Connect' : 'Save';
    setText($('camera-connect'), phase === 'failed' || phase === 'refused' ? 'Try again' : action);
  }
}

/** Moves the user and the password of a pasted URL into their own fields. */
function moveLogin() {
  const login = splitLogin($input('camera-url').value);
  if (!login) return;
  $input('camera-url').value = login.address;
  $input('camera-user').value = login.user;
  if (login.password) $input('camera-password').value = login.password;
}
