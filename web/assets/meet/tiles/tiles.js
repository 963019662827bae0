/**
 * The video tiles of a call. Only those of the current page, and those that play audio, are in the document.
 * @module
 */
import { EncoderFaults, faultText } from '../faults.js';
import { grid, stage } from './layout.js';
import { PAGER_HEIGHT, Pager } from './pager.js';
import { Paging, pageSize } from './paging.js';
import { $, find, setText, show, cloneTemplate } from '../../shared/ui.js';

/** The order in which tiles get the user's bandwidth. */
const PRIORITY = { stage: 3, screen: 2, speaker: 1, other: 0 };

/**
 * @typedef {object} View what a tile shows
 * @property {string} id the publication; for the user's own tiles and for placeholders, a name that no publication can have
 * @property {string} slot identifies the tile's position; a placeholder passes it on to its participant's camera
 * @property {string} name
 * @property {string} [person] the participant's name, if the label differs
 * @property {'camera' | 'screen'} kind
 * @property {boolean} own it shows the user's own media
 * @property {boolean} microphone on
 * @property {boolean} videoOn on
 * @property {{audio: boolean, video: boolean}} muted by a moderator
 * @property {boolean} paused video is paused because the user's bandwidth allows only audio
 * @property {boolean} speaking
 * @property {boolean} hand the participant has raised a hand
 * @property {boolean} [placeholder] the participant publishes no camera or microphone
 * @property {boolean} [direct] it arrives from the participant's browser
 * @property {{bars: number, text: string} | null} grade null if unknown
 */

/** @param {string} name @returns {string} two letters at most */
export function initials(name) {
  const words = name.split(/\s+/).filter((word) => word && !word.startsWith('(')); // without "(guest)"
  const letters = [words[0], words.length > 1 ? words[words.length - 1] : ''].map((word) => [...(word ?? '')][0] ?? '');
  return letters.join('').toUpperCase() || '?';
}

/** @param {View} view @returns {string} a description of a moderator's mutes, or '' */
export function noteOf({ kind, muted }) {
  // Muting a person also mutes their screen, which seldom has audio. Their camera's tile says it.
  if (muted.audio && kind !== 'screen') return muted.video ? 'silenced and hidden by a moderator' : 'silenced by a moderator';
  return muted.video ? 'hidden by a moderator' : '';
}

/**
 * Selects the tile for the stage: the one that the user pinned, or else the latest screen of another participant.
 * @param {View[]} views
 * @param {string} pinned
 * @returns {string} id, '' for none
 */
export function onStage(views, pinned) {
  if (views.some((view) => view.id === pinned)) return pinned;
  return views.findLast((view) => view.kind === 'screen' && !view.own)?.id ?? '';
}

/** @param {View} view @param {string} stageId */
function priorityOf(view, stageId) {
  if (view.id === stageId) return PRIORITY.stage;
  if (view.kind === 'screen') return PRIORITY.screen;
  return view.speaking ? PRIORITY.speaker : PRIORITY.other;
}

/** Tiles reuses its elements between draws, because moving a video in the document would pause it. */
export class Tiles {
  #area = $('tiles');
  /** @type {Map<string, HTMLElement>} */
  #tiles = new Map();
  /** @type {View[]} */
  #views = [];
  /** @type {Set<string>} the tiles that hold a video element of the call, which decides when they go */
  #playing = new Set();
  #meeting;
  #faults;
  #paging = new Paging();
  #pager = new Pager((index) => {
    this.#paging.index = index;
    this.#redraw();
  });
  #pinned = '';

  /** @param {import('../meeting.js').Meeting} meeting */
  constructor(meeting) {
    this.#meeting = meeting;
    this.#faults = new EncoderFaults(meeting);
    new ResizeObserver(() => this.#redraw()).observe(this.#area);
    meeting.on('start', () => this.#redraw()); // or the call would choose the videos itself
    meeting.onCall('videoadded', ({ detail: { id, video } }) => {
      const blank = this.video(id);
      blank.replaceWith(Object.assign(video, { tabIndex: -1, ariaLabel: blank.ariaLabel }));
      this.#playing.add(id);
    });
    meeting.onCall('videoremoved', ({ detail: { id } }) => {
      this.#playing.delete(id);
      this.#hide(id, this.#tile(id));
    });
  }

  /** @param {string} id @returns {HTMLVideoElement} */
  video(id) {
    return /** @type {HTMLVideoElement} */ (this.#tile(id).querySelector('video'));
  }

  /** @param {string} id @param {HTMLElement | null} [before] the tile that follows a new one in the document */
  #tile(id, before = null) {
    let tile = this.#tiles.get(id);
    if (tile) return tile;
    tile = cloneTemplate('tile');
    const updateHasFrames = () => {
      // During a takeover, the video is in a second element (takeover.js).
      if (!tile.querySelector('.cover')) tile.dataset.frames = String(Boolean(tile.querySelector('video')?.videoWidth));
    };
    for (const type of ['resize', 'loadeddata', 'emptied']) tile.addEventListener(type, updateHasFrames, true);
    updateHasFrames();
    const own = find(tile, 'video', HTMLVideoElement);
    own.addEventListener('loadedmetadata', () => own.play().catch(() => {})); // muted video plays without a user gesture
    // Keyboard and mouse users click the pin button; on a touch screen the whole tile is the target.
    tile.addEventListener('click', (event) => {
      const button = /** @type {Element} */ (event.target).closest('.pin') !== null;
      if (!button && window.matchMedia('(hover: hover)').matches) return;
      this.#pinned = this.#stageId() === id ? '' : id;
      this.#redraw();
    });
    tile.hidden = true; // until it is drawn
    this.#tiles.set(id, tile);
    this.#area.insertBefore(tile, before);
    return tile;
  }

  /** Draws the current page, and tells the call which video it needs. @param {View[]} views all tiles of the call */
  draw(views) {
    this.#views = views;
    this.#redraw();
  }

  #redraw() {
    const { clientWidth: width, clientHeight: height } = this.#area;
    const stageId = this.#stageId();
    const page = this.#paging.update(this.#views, stageId, pageSize(width, height, stageId !== ''));
    const ids = new Set(page.views.map((view) => view.id));
    this.#pager.draw(page, this.#views.find((view) => view.speaking && !ids.has(view.id))?.name ?? '');
    /** @type {HTMLElement | null} */
    let next = null;
    for (const view of page.views.toReversed()) next = this.#tile(view.id, next);
    this.#layOut(page.views, width, page.count > 1 ? height - PAGER_HEIGHT : height);
    for (const view of page.views) this.#drawOne(view, view.id === stageId);
    const remote = page.views.filter((view) => !view.own && !view.placeholder);
    this.#meeting.call?.show(remote.map((view) => ({ id: view.id, priority: remote.length > 1 ? priorityOf(view, stageId) : PRIORITY.other })));
    for (const [id, tile] of this.#tiles) if (!ids.has(id)) this.#hide(id, tile);
  }

  /** Takes a tile off the page. It stays in the document while it plays audio. @param {string} id @param {HTMLElement} tile */
  #hide(id, tile) {
    if (tile.contains(document.activeElement)) this.#pager.focus();
    show(tile, false);
    if (this.#playing.has(id)) return;
    for (const video of tile.querySelectorAll('video')) video.srcObject = null;
    tile.remove();
    this.#tiles.delete(id);
  }

  /** @param {View} view @param {boolean} large */
  #drawOne(view, large) {
    const tile = this.#tile(view.id);
    /** @param {string} selector */
    const part = (selector) => /** @type {HTMLElement} */ (tile.querySelector(selector));
    const { own, kind } = view;
    const data = {
      kind, own: String(own), stage: String(large), speaking: String(view.speaking),
      picture: String(view.videoOn && !view.muted.video && !view.paused),
      path: view.direct ? 'direct' : 'gateway',
    };
    show(tile, true);
    for (const [key, value] of Object.entries(data)) if (tile.dataset[key] !== value) tile.dataset[key] = value;
    const name = kind === 'screen' ? `${view.name}${own ? 'r screen' : ', screen'}` : view.name;
    setText(part('.tile-name'), name);
    setText(part('.avatar'), initials(view.person ?? view.name));
    setText(part('.tile-note'), noteOf(view));
    show(part('.tile-paused'), view.paused && view.videoOn && !view.muted.video);
    setText(part('.tile-fault'), faultText(this.#faults.of(view.id)));
    part('.tile-muted').toggleAttribute('hidden', (view.microphone && !view.muted.audio) || kind === 'screen');
    show(part('.tile-hand'), view.hand);
    const pin = part('.pin');
    pin.setAttribute('aria-pressed', String(large));
    pin.setAttribute('aria-label', `Enlarge: ${name}`);
    pin.title = large ? 'Back to the grid' : 'Enlarge';
    const video = this.video(view.id);
    video.muted = own || Boolean(view.placeholder);
    video.setAttribute('aria-label', `Picture of ${name}`);
    const bars = part('.bars');
    show(bars, view.grade !== null);
    if (view.grade) {
      bars.dataset.bars = String(view.grade.bars);
      bars.setAttribute('aria-label', `Connection: ${view.grade.text}`);
      bars.title = `Connection: ${view.grade.text}`;
    }
  }

  #stageId() {
    return onStage(this.#views, this.#pinned);
  }

  /** Positions the tiles. @param {View[]} views @param {number} width @param {number} height */
  #layOut(views, width, height) {
    const stageId = this.#stageId();
    const others = views.filter((view) => view.id !== stageId);
    const plan = stageId ? stage(others.length, width, height) : null;
    const boxes = plan?.others ?? grid(others.length, width, height);
    const bottom = Math.max(0, ...boxes.map((box) => box.y + box.height));
    this.#area.dataset.scroll = String(bottom > height + 1);
    for (const [i, view] of others.entries()) setBox(this.#tile(view.id), boxes[i]);
    if (plan) setBox(this.#tile(stageId), plan.stage);
  }
}

/** @param {HTMLElement} tile @param {import('./layout.js').Box | undefined} box */
function setBox(tile, box) {
  if (!box) return;
  tile.style.transform = `translate(${box.x}px, ${box.y}px)`;
  tile.style.width = `${box.width}px`;
  tile.style.height = `${box.height}px`;
  tile.dataset.size = box.width < 180 ? 'small' : box.width < 320 ? 'medium' : 'large';
}
