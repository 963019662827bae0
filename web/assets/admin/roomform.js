/**
 * The dialog of /admin that creates a room or changes its settings.
 * @module
 */
/** @import * as API from '../../types/api.js' */
/** @import { Settings } from './settings.js' */
import { DVRFields, keepText, readDVR } from './dvrfields.js';
import { erasureText } from './erasure.js';
import { DEFAULTS, changeLines, completeMix, difference, merge, settingsOf } from './settings.js';
import { onSubmit, showFormProblem, showText } from './widgets.js';
import { embedCode, pageLink } from '../shared/links.js';
import { asProblem } from '../client/problem.js';
import { $, $input, $select, copyOnClick, find, setText, show } from '../shared/ui.js';
import { confirmDialog } from '../shared/widgets.js';

/** @typedef {{room: API.Room, etag: string}} Version a room as it was read */

const form = () => $('room-form', HTMLFormElement);
const accessField = () => /** @type {RadioNodeList} */ (form().elements.namedItem('access'));
const guestsField = () => /** @type {RadioNodeList} */ (form().elements.namedItem('guests'));

/** @returns {API.Mix | null} */
function readMix() {
  const layout = $select('room-mix').value;
  if (!layout) return null;
  const sources = $input('room-mix-sources').value.split(/[\s,]+/).filter(Boolean);
  return completeMix({ name: $input('room-mix-name').value, layout, sources, height: Number($input('room-mix-height').value) });
}

/** @returns {Settings} */
function readForm() {
  const history = $input('room-history').value;
  return {
    name: $input('room-name').value,
    public: $input('room-public').checked,
    locked: $input('room-locked').checked,
    password: $input('room-no-password').checked ? null : $input('room-password').value,
    guests: guestsField().value.split(','),
    members: [...new Set($('room-members', HTMLTextAreaElement).value.split('\n').map((line) => line.trim()).filter(Boolean))],
    member_proof: $select('room-proof').value,
    wait: $input('room-wait').checked,
    record: $input('room-record').checked ? 'auto' : 'off',
    conflict: $select('room-conflict').value,
    program: $input('room-program').value || null,
    program_audio: $input('room-program-audio').value || null,
    backup: $input('room-backup').value || null,
    transcode: $input('room-transcode').checked ? 'auto' : 'off',
    hls: $input('room-hls').checked,
    dvr: readDVR(new FormData(form())),
    reconnect_window: Number($input('room-reconnect').value) || DEFAULTS.reconnect_window,
    captions: $input('room-captions').value || null,
    latency: $select('room-latency').value,
    rtsp: $input('room-rtsp').checked,
    title: $input('room-label').value.trim(),
    poster: $input('room-poster').value,
    listed: $input('room-listed').checked,
    mix: readMix(),
    direct: $input('room-direct').checked ? 'auto' : 'off',
    waiting_room: $input('room-waiting-room').checked,
    e2ee: $input('room-e2ee').checked,
    max_viewers: Number($input('room-max-viewers').value),
    max_publications: Number($input('room-max-publications').value),
    history: history === '' ? 0 : Number(history) || -1, // the API has 0 for the default and -1 for none
  };
}

/** @param {Settings} settings @param {DVRFields} dvr @param {boolean} isProtected the room has a stored password */
function writeForm(settings, dvr, isProtected) {
  const hasPassword = settings.password !== null && (isProtected || settings.password !== '');
  $input('room-name').value = settings.name;
  accessField().value = (settings.public && 'public') || (hasPassword ? 'password' : 'private');
  $input('room-locked').checked = settings.locked;
  $input('room-password').value = settings.password ?? '';
  $input('room-no-password').checked = settings.password === null;
  guestsField().value = settings.guests.toSorted().join(',');
  $('room-members', HTMLTextAreaElement).value = settings.members.join('\n');
  $select('room-proof').value = settings.member_proof;
  $input('room-wait').checked = settings.wait;
  $input('room-record').checked = settings.record === 'auto';
  $select('room-conflict').value = settings.conflict;
  $input('room-program').value = settings.program ?? '';
  $input('room-program-audio').value = settings.program_audio ?? '';
  $input('room-backup').value = settings.backup ?? '';
  $input('room-transcode').checked = settings.transcode === 'auto';
  $input('room-hls').checked = settings.hls;
  dvr.write(settings.dvr);
  $input('room-reconnect').value = String(settings.reconnect_window);
  $input('room-captions').value = settings.captions ?? '';
  $select('room-latency').value = settings.latency;
  $input('room-rtsp').checked = settings.rtsp;
  $input('room-label').value = settings.title;
  $input('room-poster').value = settings.poster;
  $input('room-listed').checked = settings.listed;
  $input('room-direct').checked = settings.direct === 'auto';
  $input('room-waiting-room').checked = settings.waiting_room;
  $input('room-e2ee').checked = settings.e2ee;
  $select('room-mix').value = settings.mix?.layout ?? '';
  $input('room-mix-name').value = settings.mix?.name ?? '';
  $input('room-mix-height').value = String(settings.mix?.height ?? '');
  $input('room-mix-sources').value = settings.mix?.sources.join(', ') ?? '';
  $input('room-max-viewers').value = String(settings.max_viewers || '');
  $input('room-max-publications').value = String(settings.max_publications || '');
  $input('room-history').value = settings.history === 0 ? '' : String(Math.max(settings.history, 0));
}

/**
 * RoomForm sends only the fields that the user changed, because a cluster that is being upgraded rejects the newer ones,
 * and because a room also shows values that come from the node's flags. Only its Discard button drops the user's input.
 */
export class RoomForm {
  #page;
  #onSaved;
  #dvr;
  #dialog = $('room-dialog', HTMLDialogElement);
  /** @type {Version | null} null for a new room */
  #base = null;
  #proofChosen = false;
  #saving = Promise.resolve();
  /** @type {Map<string, {base: Version | null, settings: Settings, proofChosen: boolean}>} unsaved input by room; '' for a new one */
  #drafts = new Map();

  /** @param {import('./admin.js').Page} page @param {(room: API.Room, created: boolean) => void} onSaved */
  constructor(page, onSaved) {
    this.#page = page;
    this.#onSaved = onSaved;
    this.#dvr = new DVRFields(page, form());
    $('room-cancel').addEventListener('click', () => {
      this.#drafts.delete(this.#key);
      this.#dialog.close();
    });
    $('room-later').addEventListener('click', () => {
      this.#keepDraft();
      this.#dialog.close();
    });
    // Browsers do not always fire "cancel" for Escape, and a phone's Back gesture fires nothing else.
    this.#dialog.addEventListener('keydown', (event) => { if (event.key === 'Escape') this.#keepDraft(); });
    this.#dialog.addEventListener('cancel', () => this.#keepDraft());
    window.addEventListener('beforeunload', (event) => { if (this.#dialog.open && this.#edited) event.preventDefault(); });
    $('room-proof').addEventListener('input', () => { this.#proofChosen = true; });
    $('room-dvr').addEventListener('input', () => { $input('room-hls').checked ||= $select('room-dvr').value !== ''; });
    $('room-hls').addEventListener('input', () => this.#dvr.write($input('room-hls').checked ? this.#baseSettings.dvr : null)); // DVR stores HLS
    $('room-access').addEventListener('input', ({ target }) => this.#followAccess(target));
    form().addEventListener('input', () => this.#draw());
    copyOnClick($('copy-embed'), () => $input('embed-code').value);
    onSubmit(form(), () => {
      this.#saving = this.#save();
      return this.#saving;
    });
  }

  /** @param {Version | null} version null for a new room */
  async open(version) {
    await Promise.allSettled([this.#saving]); // its result belongs to the form's current content
    const key = version?.room.name ?? '';
    const draft = this.#drafts.get(key);
    this.#drafts.delete(key);
    // A draft keeps the version that it was based on, so that saving it detects the changes made since.
    this.#base = draft ? draft.base : version;
    this.#proofChosen = draft?.proofChosen ?? false;
    form().reset();
    writeForm(draft?.settings ?? this.#baseSettings, this.#dvr, this.#isProtected);
    this.#dvr.estimate(version?.room);
    showFormProblem(form(), '');
    this.#draw();
    this.#dialog.showModal();
    find(this.#dialog, '.fields').scrollTop = 0;
  }

  get #key() {
    return this.#base?.room.name ?? '';
  }

  get #baseSettings() {
    return this.#base ? settingsOf(this.#base.room) : DEFAULTS;
  }

  get #isProtected() {
    return Boolean(this.#base?.room.protected);
  }

  get #edited() {
    return Object.keys(difference(this.#baseSettings, readForm())).length > 0;
  }

  /** The chosen seconds of DVR, with 0 for off, if they are fewer than the room's. Otherwise null. */
  get #shorterKeep() {
    const keep = Number($select('room-dvr').value);
    return keep < (this.#baseSettings.dvr?.keep ?? 0) ? keep : null;
  }

  /** Keeps the password and the choice of who can watch in step, so that a password protects. @param {EventTarget | null} changed */
  #followAccess(changed) {
    const password = $input('room-password');
    const removal = $input('room-no-password');
    const access = accessField();
    if (changed === password && password.value) access.value = 'password';
    else if (changed === removal && access.value !== 'public') access.value = removal.checked ? 'private' : 'password';
    else if (changed === $('room-by-password')) removal.checked = false;
    else if (changed === $('room-private')) {
      removal.checked = this.#isProtected;
      password.value = '';
    }
  }

  #keepDraft() {
    if (this.#edited) this.#drafts.set(this.#key, { base: this.#base, settings: readForm(), proofChosen: this.#proofChosen });
  }

  #draw() {
    const room = this.#base?.room;
    this.#suggestProof();
    setText($('room-title'), room ? `Settings of ${room.title || room.name}` : 'New room');
    setText($('room-save'), room ? 'Save' : 'Create');
    setText($('room-cancel'), this.#edited ? 'Discard' : 'Cancel');
    show($('room-later'), this.#edited);
    show($('room-new'), !room);
    show($('room-no-password-field'), Boolean(room?.protected));
    if (!room?.protected) $input('room-no-password').checked = false;
    $input('room-password').placeholder = room?.protected ? 'Unchanged' : 'None';
    $input('room-password').disabled = $input('room-no-password').checked;
    $input('room-password').required = accessField().value === 'password' && !this.#isProtected;
    showText($('room-access-note'), this.#accessNote());
    for (const part of ['name', 'height', 'sources']) $input(`room-mix-${part}`).disabled = !$select('room-mix').value;
    const keep = this.#shorterKeep;
    const loss = keep ? `erases DVR video older than ${keepText(keep)}` : 'turns DVR off and erases its video';
    showText($('room-dvr-erases'), keep === null ? '' : `Saving ${loss}. You will see how much before you confirm.`);
    show($('room-embed'), Boolean(room));
    if (room) this.#drawEmbed(room);
  }

  /** Says where the choice of who can watch does not do what it seems to. */
  #accessNote() {
    const { password, public: isPublic } = readForm();
    const hasPassword = password !== null && (this.#isProtected || password !== '');
    if (isPublic && hasPassword) return 'Anyone can watch without the password. It only lets guests chat or join the meeting.';
    const isOpen = !isPublic && !hasPassword && this.#page.me?.authentication === false;
    return isOpen ? 'This node has no authentication, so anyone can watch a room that has no password.' : '';
  }

  /** Selects proof by token when the members change, unless the user has chosen. Otherwise each name would be a password. */
  #suggestProof() {
    if (this.#proofChosen || !this.#page.me?.authentication) return;
    const base = this.#baseSettings;
    $select('room-proof').value = difference(base, readForm()).members?.length ? 'token' : base.member_proof;
  }

  /** @param {API.Room} room */
  #drawEmbed(room) {
    const open = this.#page.me?.authentication === false && !room.protected;
    const offered = open || $input('room-public').checked;
    const note = offered ? 'The code works once you save.' : 'To embed the player, make the room public or create a view-only invite.';
    show($('embed-field'), offered);
    $input('embed-code').value = embedCode(pageLink(this.#page.base, 'embed', room.name));
    setText($('embed-note'), offered && (open || room.public) ? '' : note);
  }

  async #save() {
    this.#suggestProof();
    const base = this.#base;
    const change = difference(this.#baseSettings, readForm());
    if (base && !this.#edited) {
      this.#dialog.close(); // even an empty patch would make a room that was created by publishing permanent
      return;
    }
    if (!await this.#confirmErasure()) return;
    const saved = base ? await this.#update(base, change) : await this.#create(change);
    if (!saved) return;
    this.#drafts.delete(this.#key);
    this.#dialog.close();
    this.#onSaved(saved, !base);
  }

  /** Reports whether saving erases nothing, or the user has agreed. */
  async #confirmErasure() {
    const [room, keep] = [this.#key, this.#shorterKeep];
    if (keep === null) return true;
    const detail = await erasureText(this.#page.api, room, keep);
    return this.#dialog.open && confirmDialog(keep ? `Keep only ${keepText(keep)} of ${room}?` : `Turn DVR off in ${room}?`, detail, 'Erase and save');
  }

  /** @param {API.RoomChange} change @returns {Promise<API.Room | null>} null if the form shows why it was not created */
  async #create(change) {
    try {
      return await this.#page.api.create(change);
    } catch (error) {
      if (asProblem(error).problem !== 'room-exists') throw error;
      showFormProblem(form(), 'A room of this name already exists. Choose another name, or edit that room.', 'name');
      return null;
    }
  }

  /** @param {Version} base @param {API.RoomChange} change @returns {Promise<API.Room | null>} null if the form has a message for the user */
  async #update(base, change) {
    const { api } = this.#page;
    try {
      const saved = await api.change(base.room.name, change, base.etag);
      if (change.public !== false || !saved.public) return saved;
      const latest = await api.room(saved.name);
      this.#rebase(latest, settingsOf(latest.room), 'The room stays public because its name matches --public-rooms. Any other changes were saved.');
    } catch (error) {
      const { problem } = asProblem(error);
      if (problem === 'room-changed') this.#showConflict(base, await api.room(base.room.name));
      else if (problem === 'room-not-found') this.#showEnded(base);
      else if (problem === 'unconfirmed') return this.#checkUnconfirmed(base, error);
      else throw error;
    }
    return null;
  }

  /** Finds out whether a save without a response has taken effect. @param {Version} base @param {unknown} error @returns {Promise<API.Room | null>} */
  async #checkUnconfirmed(base, error) {
    const latest = await this.#page.api.room(base.room.name).catch(() => { throw error; });
    const wanted = merge(settingsOf(base.room), readForm(), settingsOf(latest.room));
    if (Object.keys(difference(settingsOf(latest.room), wanted)).length === 0) return latest.room;
    if (changeLines(base.room, latest.room).length > 0) this.#rebase(latest, wanted, 'The gateway did not confirm the save. The form now has the stored settings, with your changes on top. Check it and save again.');
    else this.#rebase(latest, wanted, 'The gateway did not confirm the save. Save again.');
    return null;
  }

  /** @param {Version} base @param {Version} latest */
  #showConflict(base, latest) {
    const lines = changeLines(base.room, latest.room).map((line) => `• ${line}`);
    const message = [
      `Not saved: someone else changed this room while you were editing${lines.length ? ':' : ', possibly its password.'}`,
      ...lines,
      'The form now has their changes, with yours on top. Check it and save again.',
    ];
    this.#rebase(latest, merge(settingsOf(base.room), readForm(), settingsOf(latest.room)), message.join('\n'));
  }

  /** @param {Version} base */
  #showEnded(base) {
    const password = base.room.protected && readForm().password === '' ? ' Enter its password again, or it will have none.' : '';
    this.#rebase(null, readForm(), `Not saved: this room has ended. You can create it again with these settings.${password}`);
  }

  /** Continues the edit from another version of the room. @param {Version | null} base @param {Settings} settings @param {string} message */
  #rebase(base, settings, message) {
    this.#base = base;
    this.#proofChosen = true; // a suggestion would replace what the user is about to check
    writeForm(settings, this.#dvr, this.#isProtected);
    this.#draw();
    showFormProblem(form(), message);
  }
}
