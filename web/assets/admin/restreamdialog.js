/**
 * The dialog of /admin that adds or edits a destination.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { freeName } from './names.js';
import { endpointChange } from './endpoint.js';
import { PLATFORMS, destinationLabel } from './platforms.js';
import { onSubmit, showFormProblem } from './widgets.js';
import { $, $input, setText, show } from '../shared/ui.js';

const form = () => $('restream-form', HTMLFormElement);
const platformField = () => /** @type {RadioNodeList} */ (form().elements.namedItem('platform'));

/** RestreamDialog forgets the stream key when it closes. */
export class RestreamDialog {
  #page;
  #dialog = $('restream-dialog', HTMLDialogElement);
  #room = '';
  /** @type {API.Remote | undefined} */
  #edited;

  /** @param {import('./admin.js').Page} page @param {(room: string) => void} onSaved */
  constructor(page, onSaved) {
    this.#page = page;
    $('restream-platforms').addEventListener('change', () => this.#drawPlatform());
    $('restream-cancel').addEventListener('click', () => this.#dialog.close());
    this.#dialog.addEventListener('close', () => { if (!this.#dialog.open) form().reset(); });
    onSubmit(form(), async () => {
      const room = this.#room;
      await this.#save(room);
      this.#dialog.close();
      onSaved(room);
    });
  }

  /** @param {string} room @param {API.Remote} [edited] */
  open(room, edited) {
    this.#room = room;
    this.#edited = edited;
    form().reset();
    showFormProblem(form(), '');
    if (edited) platformField().value = 'other';
    setText($('restream-heading'), edited ? `Edit ${destinationLabel(edited)}` : 'Restream');
    setText($('restream-save'), edited ? 'Save' : 'Add');
    show($('restream-platforms'), !edited);
    show($('restream-start'), !edited);
    $input('restream-url').required = !edited;
    $input('restream-url').placeholder = edited ? `Unchanged: ${edited.target}` : 'rtmp://HOST/live';
    $input('restream-key').placeholder = edited ? 'Unchanged' : '';
    this.#drawPlatform();
    this.#dialog.showModal();
  }

  #drawPlatform() {
    const platform = PLATFORMS[platformField().value];
    $input('restream-url').value = platform ? `rtmps://${platform.host}/${platform.app}` : '';
    $input('restream-key').required = Boolean(platform);
    $input('restream-name').disabled = Boolean(platform || this.#edited);
    show($('restream-name-field'), !$input('restream-name').disabled);
    setText($('restream-help'), platform
      ? `Copy it from ${platform.keyPlace}. If that shows another server, use it.`
      : 'For SRT, enter the passphrase. For WHIP, enter the bearer token.');
  }

  /** @param {string} room */
  async #save(room) {
    const { api } = this.#page;
    const secret = $input('restream-key').value;
    const platform = PLATFORMS[this.#edited?.name ?? platformField().value];
    let url = $input('restream-url').value.trim();
    // Kick's dashboard shows its server without the application.
    if (platform?.app) url = url.replace(/^(rtmps?:\/\/[^/]+)\/?$/, `$1/${platform.app}`);
    if (this.#edited) {
      await api.changeRemote(room, 'destinations', this.#edited.name, endpointChange(url, secret));
      return;
    }
    const name = platform ? platformField().value : $input('restream-name').value || 'server';
    const enabled = $input('restream-enabled').checked;
    await api.makePermanent(room);
    await api.putRemote(room, 'destinations', freeName(name, await api.remotes(room, 'destinations')), { url, secret, enabled });
  }
}
