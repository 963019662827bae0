/**
 * The player's controls for a room's stored past: the seek bar, Live, Watch replay and the date picker. Times are
 * milliseconds since 1970.
 * @module
 */
/** @import { Range } from '../client/player/pastplayer.js' */
import { ClipPanel } from './clip.js';
import { loadLibrary } from '../client/player/hlslibrary.js';
import { clockText } from '../shared/recordingformat.js';
import { SeekBar } from './seekbar.js';
import { showLinkFault } from './status.js';
import { fieldValues, startOfDay, timeOfFields, timeText } from './times.js';
import { $, $input, $select, setText, show } from '../shared/ui.js';

const DRAW_MS = 250;
const RECENT_MS = 12 * 3600000; // what the bar shows, unless the position is on an earlier day
const NEAR_LIVE_MS = 30000; // from there on, fast playback runs out of video
const LATE_START_MS = 5000; // a link's video may begin this much later without a word
const SHOW_GAP_MS = 600000; // a longer gap separates two shows

/** The default rate applies when the element loads the next playlist. @param {number} rate */
function setSpeed(rate) {
  $select('speed').value = String(rate);
  Object.assign($('video', HTMLVideoElement), { defaultPlaybackRate: rate, playbackRate: rate });
}

/** Timeline draws and operates the past of a player. */
export class Timeline {
  #player;
  #bar = new SeekBar((time) => this.#seek(time), (end, time) => {
    this.#clip?.moveEnd(end, time);
    this.#draw();
  });
  #clip;
  /** @type {number | null} the start of the day that the bar shows, or null for the latest hours */
  #day = null;
  /** @type {number | undefined} the start in the page's link, until it has been compared with what is stored */
  #linkedStart;

  /** @param {import('../client/player.js').Player} player @param {boolean} embedded an embedded player offers no clips @param {Date} [linkedStart] */
  constructor(player, embedded, linkedStart) {
    this.#player = player;
    this.#linkedStart = linkedStart?.getTime();
    this.#clip = embedded ? null : new ClipPanel(player);
    $('go-live').addEventListener('click', () => player.goLive());
    $('replay').addEventListener('click', () => this.#replay());
    // So that the first seek does not wait for it.
    for (const type of ['pointerenter', 'focusin']) $('past').addEventListener(type, () => loadLibrary(), { once: true });
    this.#addDatePicker();
    this.#addSpeed();
    for (const type of ['timelinechange', 'statechange']) player.addEventListener(type, () => this.#draw());
    setInterval(() => { if (!document.hidden) this.#draw(); }, DRAW_MS);
    this.#draw();
  }

  /** @returns {Range[]} */
  get #spans() {
    return this.#player.spans.map(({ from, to }) => ({ from: from.getTime(), to: to.getTime() }));
  }

  /** @returns {Range | null} the stored part of the range in the page's link, while that is playing */
  get #linkedClip() {
    const { clip } = this.#player.diagnostics;
    if (!clip || clip.to === Infinity) return null;
    const inside = this.#spans.filter(({ from, to }) => to > clip.from && from < clip.to);
    return { from: Math.max(clip.from, inside[0]?.from ?? 0), to: Math.min(clip.to, inside.at(-1)?.to ?? Infinity) };
  }

  /** Returns what the bar shows: the stored part of the latest hours, or of the position's day. @param {Range[]} spans not empty */
  #range(spans) {
    const { behind, position } = this.#player;
    const end = spans[spans.length - 1].to;
    const day = startOfDay(position.getTime());
    if (!behind || day !== this.#day) this.#day = behind && position.getTime() < end - RECENT_MS ? day : null;
    const [from, to] = this.#day === null ? [end - RECENT_MS, end] : [day, startOfDay(day, 1)];
    const inside = spans.filter((span) => span.to > from && span.from < to);
    return { from: Math.max(from, inside[0]?.from ?? from), to: Math.min(to, inside.at(-1)?.to ?? to) };
  }

  /** @param {number} time */
  #seek(time) {
    const clip = this.#linkedClip;
    if (this.#spans.length === 0) return;
    this.#player.seek(new Date(clip ? Math.min(Math.max(time, clip.from), clip.to - 1) : time));
    this.#bar.describe(this.#positionText());
  }

  /** Plays the latest show from its start. */
  #replay() {
    const spans = this.#spans;
    const first = spans.findLast(({ from }, i) => i === 0 || from - spans[i - 1].to > SHOW_GAP_MS);
    if (!first) return;
    this.#seek(Math.max(first.from, this.#range(spans).from));
    this.#player.play();
    $('pause').focus(); // the button has disappeared
  }

  #addSpeed() {
    $('speed').addEventListener('change', () => setSpeed(Number($select('speed').value)));
    $('video').addEventListener('waiting', () => {
      const { spans, position } = this.#player;
      const last = spans.at(-1);
      const hasCaughtUp = last?.open && last.to.getTime() - position.getTime() < NEAR_LIVE_MS && !$('video', HTMLVideoElement).seeking;
      if (hasCaughtUp && Number($select('speed').value) > 1) setSpeed(1);
    });
  }

  #addDatePicker() {
    const dialog = $('date-dialog', HTMLDialogElement);
    $('open-date').addEventListener('click', () => {
      const spans = this.#spans;
      const [first, last] = [spans[0].from, spans[spans.length - 1].to];
      const { day, clock } = fieldValues(Math.min(this.#player.position.getTime(), last - 1000));
      Object.assign($input('date-day'), { min: fieldValues(first).day, max: fieldValues(last).day, value: day });
      $input('date-time').value = clock;
      setText($('date-range'), `Stored from ${timeText(first)} to ${timeText(last)}.`);
      dialog.showModal();
    });
    $('date-cancel').addEventListener('click', () => dialog.close());
    $('date-form').addEventListener('submit', () => {
      if (this.#spans.length > 0) this.#player.seek(new Date(timeOfFields($input('date-day').value, $input('date-time').value)));
    });
  }

  #positionText() {
    const { behind, position, spans, state, diagnostics } = this.#player;
    if (state === 'failed' || state === 'reconnecting') return ''; // no picture has the position's time
    const [clip, last] = [this.#linkedClip, spans.at(-1)];
    if (clip) return `${clockText(Math.min(position.getTime(), clip.to) - clip.from)} / ${clockText(clip.to - clip.from)}`;
    if (!behind && state === 'playing' && diagnostics.hls?.sample().hls === null) return ''; // a native player's delay is unknown
    if (!behind) return timeText((state === 'waiting' && last ? last.to : position).getTime());
    const delay = last?.open ? last.to.getTime() - position.getTime() : Infinity;
    return timeText(position.getTime()) + (delay < RECENT_MS ? ` · −${clockText(delay)}` : '');
  }

  /** @param {Range[]} spans */
  #checkLinkedStart(spans) {
    const wanted = this.#linkedStart;
    this.#linkedStart = undefined;
    if (wanted === undefined) return;
    const next = spans.find(({ to }) => to > wanted);
    const playsLater = next && next.from < (this.#linkedClip?.to ?? Infinity);
    if (!next || next.from - wanted > LATE_START_MS) {
      showLinkFault(`No video is stored for ${timeText(wanted)}.${playsLater ? ` Playback starts at ${timeText(next.from)}.` : ''}`);
    }
  }

  #draw() {
    const { behind, position, state } = this.#player;
    const spans = this.#spans;
    const isLive = !behind && !['waiting', 'paused', 'failed'].includes(state);
    show($('past'), spans.length > 0 || behind);
    for (const id of ['position', 'seek-bar', 'open-date']) show($(id), spans.length > 0);
    show($('speed'), behind);
    if (!behind && $select('speed').value !== '1') setSpeed(1);
    show($('open-clip'), spans.length > 0 && this.#clip !== null);
    if (!behind && state === 'waiting' && document.activeElement === $('go-live')) $('pause').focus();
    show($('go-live'), behind || state !== 'waiting');
    $('go-live').dataset.live = String(isLive);
    setText($('go-live-text'), behind && this.#player.spans.at(-1)?.open === false ? 'End replay' : 'Live');
    if (spans.length === 0 || state === 'failed') this.#clip?.close(); // it would cover the form for a token
    if (spans.length === 0) return;
    this.#checkLinkedStart(spans);
    const text = this.#positionText();
    setText($('position'), text);
    const range = this.#linkedClip ?? this.#range(spans);
    this.#bar.draw(range, spans, behind || state === 'paused' ? position.getTime() : range.to, isLive ? 'Live' : text);
    this.#bar.select(this.#clip?.selection ?? null);
  }
}
