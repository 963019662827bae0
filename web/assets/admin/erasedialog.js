/**
 * The dialog of /admin that erases a room's DVR video, all of it or up to a time.
 * @module
 */
import { loadErasure } from './erasure.js';
import { notify, onSubmit, showFormProblem, timeText } from './widgets.js';
import { $, $button, $input, setText } from '../shared/ui.js';

export class EraseDialog {
  #dialog = $('erase-dialog', HTMLDialogElement);
  #form = $('erase-form', HTMLFormElement);
  #api;
  #room = '';
  /** @type {(before: Date | null) => string} */
  #describe = () => '';

  /** @param {import('./admin.js').Page} page */
  constructor(page) {
    this.#api = page.api;
    $('erase-cancel').addEventListener('click', () => this.#dialog.close());
    $('erase-to').addEventListener('input', () => { $input('erase-before').checked = true; });
    this.#form.addEventListener('input', () => this.#draw());
    onSubmit(this.#form, async () => {
      const [room, to] = [this.#room, this.#to];
      await page.api.eraseDVR(room, to);
      this.#dialog.close();
      notify('good', to ? `${room} now has no DVR video from before ${timeText(to.toISOString())}.` : `Erased the DVR video of ${room}.`);
    });
  }

  /** Resolves when the dialog has closed. @param {string} room @param {string} label */
  async open(room, label) {
    this.#describe = await loadErasure(this.#api, room);
    this.#room = room;
    this.#form.reset();
    setText($('erase-title'), `Erase the DVR video of ${label}?`);
    showFormProblem(this.#form, '');
    this.#draw();
    this.#dialog.showModal();
    await new Promise((resolve) => { this.#dialog.addEventListener('close', resolve, { once: true }); });
  }

  /** The chosen time, which may be invalid, or null for everything. */
  get #to() {
    return $input('erase-before').checked ? new Date($input('erase-to').value) : null;
  }

  #draw() {
    const to = this.#to;
    const lacksTime = to !== null && Number.isNaN(to.getTime());
    const isInFuture = to !== null && to.getTime() > Date.now();
    const fault = (lacksTime && 'Enter the date and the time, in your time zone.') || (isInFuture && 'That time is in the future. Correct it, or choose Everything.');
    $button('erase-confirm').disabled = Boolean(fault);
    setText($('erase-detail'), fault || `${this.#describe(to)} DVR stays on, and stores new video.`);
  }
}
