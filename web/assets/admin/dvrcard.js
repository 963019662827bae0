/**
 * The card of a room's page that shows its DVR video.
 * @module
 */
/** @import * as API from '../../types/api.js' */
/** @import { StoredVideo } from './storedvideo.js' */
import { keepText } from './dvrfields.js';
import { admitsAnyone } from './links.js';
import { durationText, incompleteText, loadStoredVideo, totalBytes, totalSeconds } from './storedvideo.js';
import { missingGrant, restrict, showText, timeText } from './widgets.js';
import { pageLink } from '../shared/links.js';
import { bytesText } from '../shared/recordingformat.js';
import { find, show, writeRows } from '../shared/ui.js';
import { problemText } from '../shared/refusals.js';
import { onClick } from '../shared/widgets.js';

const REFRESH_MS = 5000;

/** DVRCard loads on its own, because a store or another node may be slow. */
export class DVRCard {
  #page;
  #element;
  #link;
  #nextLoadAt = 0;
  #loading = false;

  /** @param {import('./admin.js').Page} page @param {HTMLElement} element @param {import('./roomactions.js').Actions} actions */
  constructor(page, element, actions) {
    this.#page = page;
    this.#element = element;
    this.#link = find(element, '.open-timeline', HTMLAnchorElement);
    this.#link.addEventListener('click', (event) => { if (this.#link.ariaDisabled) event.preventDefault(); });
    onClick(find(element, '.erase-dvr'), async () => {
      await actions.eraseDVR();
      this.#nextLoadAt = 0;
    });
  }

  /** @param {API.Room} room @param {string} kind @param {string[] | undefined} grants */
  async refresh(room, kind, grants) {
    show(this.#element, Boolean(room.dvr) || kind !== 'meeting');
    const erase = find(this.#element, '.erase-dvr');
    for (const control of [this.#link, erase]) show(control, Boolean(room.dvr));
    if (!room.dvr) {
      this.#nextLoadAt = 0;
      this.#draw([], 'DVR is off. To rewind and replay this room, turn it on in Settings.');
      return;
    }
    const [record, subscribe] = [missingGrant(grants, 'record'), missingGrant(grants, 'subscribe')];
    const asViewer = room.public ? '' : subscribe;
    this.#link.href = pageLink(this.#page.base, 'play', room.name);
    restrict(this.#link, room.dvr.viewers ? asViewer : record || subscribe);
    restrict(erase, record);
    if (!this.#loading && performance.now() >= this.#nextLoadAt) await this.#load(room, room.dvr);
  }

  /** @param {API.Room} room @param {API.DVR} dvr */
  async #load(room, dvr) {
    this.#loading = true;
    try {
      const video = await loadStoredVideo(this.#page.api, room.name);
      const empty = video.ranges.length ? '' : 'Nothing is stored. DVR stores video while the room is live.';
      this.#draw([...amountRows(video), ['Kept for', keepText(dvr.keep)], ['Audience', audienceText(room, video, this.#page.me)]], incompleteText(video.unreachable) || empty);
    } catch (error) {
      this.#draw([], `The amount of stored video could not be loaded. ${problemText(error)}`);
    }
    this.#loading = false;
    this.#nextLoadAt = performance.now() + REFRESH_MS;
  }

  /** @param {[string, string][]} rows @param {string} note */
  #draw(rows, note) {
    writeRows(find(this.#element, 'dl'), rows);
    showText(find(this.#element, '.note'), note);
  }
}

/** @param {StoredVideo} video @returns {[string, string][]} */
function amountRows({ ranges, continuous }) {
  if (ranges.length === 0) return [];
  const amount = [continuous && durationText(totalSeconds(ranges)), bytesText(totalBytes(ranges)), ranges.length > 1 && `${ranges.length} continuous ranges`];
  return [['Stored', amount.filter(Boolean).join(' · ')], ['From', timeText(ranges[0].from)], ['To', timeText(ranges[ranges.length - 1].to)]];
}

/** Each range keeps the audience that the room had when it was stored. @param {API.Room} room @param {StoredVideo} video @param {API.Me | null} me */
function audienceText(room, { ranges }, me) {
  if (me?.authentication === false) return 'Anyone who reaches this node, which has no authentication';
  const shared = ranges.filter(({ audience }) => audience !== 'locked');
  if (!room.dvr?.viewers || (ranges.length > 0 && shared.length === 0)) return 'Only tokens with the “record” grant';
  const open = shared.filter(({ audience }) => audience !== 'private');
  if (admitsAnyone(room, me) && (open.length > 0 || ranges.length === 0)) {
    return ranges.every(({ audience }) => audience === 'public') ? 'Anyone' : 'Anyone, for what was stored while the room was public';
  }
  return `Viewers with a token, password or invite${shared.length < ranges.length ? ', except for locked or adopted video' : ''}`;
}
