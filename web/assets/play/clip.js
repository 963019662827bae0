/**
 * The panel that cuts a clip from the stored past. The player stays usable while it is open. Times are milliseconds
 * since 1970.
 * @module
 */
/** @import { Range } from '../client/player/pastplayer.js' */
import { pageLink } from '../shared/links.js';
import { asProblem } from '../client/problem.js';
import { request } from '../client/request.js';
import { clockText } from '../shared/recordingformat.js';
import { dateText, fieldValues, parseClock, startOfDay, timeOfFields, timeText } from './times.js';
import { $, $button, $input, copyOnClick, createElement, parseLocation, setText, show } from '../shared/ui.js';
import { onClick } from '../shared/widgets.js';

const DEFAULT_MS = 30000;
const DOWNLOAD_CHECK_MS = 20000; // the node may have to ask its object store
const FIELD_STEP_MS = 1000;
const HINT = 'Anyone who may rewind this room can play the clip.';

/** Why a download has failed, by status. @type {Record<number, string>} */
const FAILURES = {
  400: 'A download can be 10 minutes long, or 6 hours with the “record” grant. Shorten the clip.',
  404: 'This part is not stored yet, or not any more. Try again in a few seconds, or choose another.',
  503: 'The server cannot make the clip now. Try again in a moment.',
};

/** ClipPanel opens from the Clip button. */
export class ClipPanel {
  #player;
  /** @type {Range} as entered; limiting the fields themselves would disturb typing */
  #range = { from: 0, to: 0 };

  /** @param {import('../client/player.js').Player} player */
  constructor(player) {
    this.#player = player;
    $('open-clip').addEventListener('click', () => ($('clip').hidden ? this.#open() : this.close()));
    $('clip-close').addEventListener('click', () => this.close());
    $('clip').addEventListener('keydown', ({ key }) => { if (key === 'Escape') this.close(); });
    for (const end of /** @type {const} */ (['from', 'to'])) {
      const field = $input(`clip-${end}`);
      field.addEventListener('change', () => this.#read(end));
      field.addEventListener('input', () => { // a correction takes effect without leaving the field
        if ($button('clip-download').disabled && parseClock(field.value)) this.#read(end);
      });
      $(`clip-set-${end}`).addEventListener('click', () => this.#set({ ...this.#range, [end]: this.#position }));
    }
    $('clip-preview').addEventListener('click', () => this.#preview());
    copyOnClick($('clip-copy'), () => this.#link());
    onClick($('clip-download'), () => this.#download().catch((error) => {
      showNote(FAILURES[asProblem(error).status] ?? 'The clip could not be downloaded. Check your connection, or reload the page.', true);
    }));
  }

  /** The chosen range while the panel is open, or else null. */
  get selection() {
    return $('clip').hidden || this.#range.to <= this.#range.from ? null : this.#stored;
  }

  /** Moves one end, but not past the other. @param {keyof Range} end @param {number} time */
  moveEnd(end, time) {
    const { from, to } = this.#stored;
    this.#set(end === 'from' ? { from: Math.min(time, to - FIELD_STEP_MS), to } : { from, to: Math.max(time, from + FIELD_STEP_MS) });
  }

  close() {
    if ($('clip').contains(document.activeElement)) $('open-clip').focus();
    show($('clip'), false);
    $('open-clip').ariaExpanded = 'false';
  }

  /** The player's position, or the end of the past if that is earlier. */
  get #position() {
    return Math.min(this.#player.position.getTime(), this.#player.spans.at(-1)?.to.getTime() ?? Infinity);
  }

  /** The spans that the entered range touches. */
  get #spans() {
    return this.#player.spans.filter(({ from, to }) => to.getTime() > this.#range.from && from.getTime() < this.#range.to);
  }

  /** @returns {Range} the entered range without its ends that are not stored. */
  get #stored() {
    const { from, to } = this.#range;
    const spans = this.#spans;
    const last = spans.at(-1);
    if (!last) return this.#range;
    return { from: Math.max(from, spans[0].from.getTime()), to: Math.min(to, last.to.getTime()) };
  }

  /** Proposes the clip that is playing, or else what the viewer has just seen. */
  #open() {
    const { clip } = this.#player.diagnostics;
    const position = this.#position;
    const { spans } = this.#player;
    const span = spans.findLast(({ from }) => from.getTime() <= position) ?? spans[0];
    const from = Math.max(span.from.getTime(), position - DEFAULT_MS);
    this.#set(clip && clip.to < Infinity ? { ...clip } : { from, to: Math.min(span.to.getTime(), from + DEFAULT_MS) });
    show($('clip'), true);
    $('open-clip').ariaExpanded = 'true';
    $('clip-set-from').focus();
  }

  /** Takes one end from its field. That is a text field, because the time picker of iOS has no seconds. @param {keyof Range} end */
  #read(end) {
    const clock = parseClock($input(`clip-${end}`).value);
    if (clock) this.#range[end] = nearestTime(clock, this.#range[end]);
    this.#draw();
  }

  /** @param {Range} range */
  #set(range) {
    this.#range = range;
    $input('clip-from').value = fieldValues(range.from).clock;
    $input('clip-to').value = fieldValues(range.to).clock;
    this.#draw();
  }

  #draw() {
    const { from, to } = this.#stored;
    const [first, second] = this.#spans;
    const fields = [$input('clip-from'), $input('clip-to')];
    for (const field of fields) field.ariaInvalid = String(!parseClock(field.value));
    const fault = (fields.some(({ ariaInvalid }) => ariaInvalid === 'true') && 'Enter a time such as 14:05:30.')
      || (this.#range.to <= this.#range.from && 'The end must be after the start.')
      || (!first && 'Nothing is stored between these times.');
    setText($('clip-length'), fault ? '' : clockText(to - from + 500));
    for (const id of ['clip-preview', 'clip-copy', 'clip-download']) $button(id).disabled = Boolean(fault);
    const isLimited = from - this.#range.from >= FIELD_STEP_MS || this.#range.to - to >= FIELD_STEP_MS;
    const limit = isLimited ? `The clip is limited to what is stored: ${timeText(from)} to ${timeText(to)}. ` : '';
    const { keepMs } = this.#player.diagnostics.timeline;
    const expiry = keepMs ? ` The link expires on ${dateText(from + keepMs)}. Download the clip to keep it.` : '';
    showNote(fault || limit + (second ? `The stream has a gap at ${timeText(first.to.getTime())}, which the download skips.` : HINT) + expiry, Boolean(fault));
  }

  #preview() {
    this.#player.seek(new Date(this.#stored.from));
    this.#player.play();
  }

  /** Returns the link to the clip, which has no credential. */
  #link() {
    const { base, room } = parseLocation('play');
    const { from, to } = this.#stored;
    return `${pageLink(base, 'play', room)}?from=${new Date(from).toISOString()}&to=${new Date(to).toISOString()}`;
  }

  async #download() {
    this.#draw();
    const { from, to } = this.#stored;
    const href = await this.#player.clipURL(new Date(from), new Date(to));
    // The browser would report a refusal only in its list of downloads, and without the reason.
    const response = await request(href, '', { method: 'HEAD', timeoutMs: DOWNLOAD_CHECK_MS });
    Object.assign(createElement('a'), { href, download: '' }).click();
    const rest = Date.parse(response.headers.get('Sluice-Rest')?.split('/')[0] ?? '');
    if (!rest) return;
    // Browsers ask before a page downloads several files.
    this.#set({ from: rest, to });
    showNote(`The download ends at ${timeText(rest)}, where the stream changes its format. Choose Download again for the rest.`, true);
  }
}

/** @param {string} text @param {boolean} isFault */
function showNote(text, isFault) {
  setText($('clip-note'), text);
  $('clip-note').className = `small ${isFault ? 'bad-text' : 'muted'}`;
}

/** Returns the time of day that is nearest to another time, since a clip may cross midnight. @param {string} clock @param {number} near */
function nearestTime(clock, near) {
  const candidates = [-1, 0, 1].map((days) => timeOfFields(fieldValues(startOfDay(near, days)).day, clock));
  return candidates.reduce((best, time) => (Math.abs(time - near) < Math.abs(best - near) ? time : best));
}
