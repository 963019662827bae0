/**
 * The dialog of /admin that names and creates a stream key.
 * @module
 */
import { onSubmit, showFormProblem } from './widgets.js';
import { $, $input } from '../shared/ui.js';

export class KeyDialog {
  #api;
  #dialog = $('key-dialog', HTMLDialogElement);
  #form = $('key-form', HTMLFormElement);
  #room = '';

  /** @param {import('./admin.js').Page} page @param {(setup: import('./ready.js').Setup) => void} onReady */
  constructor({ api }, onReady) {
    this.#api = api;
    $('key-cancel').addEventListener('click', () => this.#dialog.close());
    onSubmit(this.#form, async () => {
      const room = await api.makePermanent(this.#room);
      const { secret } = await api.createStreamKey(room.name, $input('key-name').value.trim());
      this.#dialog.close();
      onReady({ task: 'broadcast', room, key: secret });
    });
  }

  /** Suggests a name that no other key of the room has. @param {string} room */
  async open(room) {
    const taken = new Set((await this.#api.streamKeys(room)).items.map(({ name }) => name));
    let name = 'Encoder';
    for (let n = 2; taken.has(name); n++) name = `Encoder ${n}`;
    this.#room = room;
    $input('key-name').value = name;
    showFormProblem(this.#form, '');
    this.#dialog.showModal();
    $input('key-name').select();
  }
}
