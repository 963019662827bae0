/**
 * The state of the selected recording's composed video, and the controls that request one.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { compositeText, hasFiles, isComposing } from '../shared/recordingformat.js';
import { $, $select, setText, show } from '../shared/ui.js';

export class CompositePanel {
  #recording = /** @type {API.Recording | null} */ (null);

  constructor() {
    $('layout').addEventListener('change', () => this.#recording && this.draw(this.#recording));
  }

  /** @param {API.Recording} r */
  draw(r) {
    const c = r.composite;
    if (r.id !== this.#recording?.id || c?.attempt !== this.#recording.composite?.attempt) $select('layout').value = c?.layout ?? 'grid';
    this.#recording = r;
    const several = r.parts.length > 1;
    show($('composite'), hasFiles(r) && (several || Boolean(c) || r.parts.some((part) => part.format !== 'mp4')));
    show($('layout'), several);
    const [action, offer] = several ? ['Compose', 'Combine all parts into one MP4 with mixed sound.'] : ['Convert', 'Make an MP4 of this recording.'];
    setText($('composite-state'), c ? [`${compositeText(r)}.`, ...(c.omitted ?? []).map((item) => `Missing: ${item}.`)].join(' ') : offer);
    setText($('composite-error'), c?.error ? `The parts are intact. The cause: ${c.error}` : '');
    show($('composite-error'), Boolean(c?.error));
    show($('composite-progress'), isComposing(r));
    $('composite-progress', HTMLProgressElement).value = c?.progress ?? 0;
    show($('compose-row'), !isComposing(r));
    show($('compose'), !(c?.state === 'ready' && c.layout === $select('layout').value));
    setText($('compose'), c?.state === 'failed' ? 'Try again' : action);
  }
}
