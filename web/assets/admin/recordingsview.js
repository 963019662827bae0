/**
 * The Recordings view of /admin: the recordings of all rooms, deleted ones included, newest first.
 * @module
 */
import { RecordingList } from './recordinglist.js';
import { showText, unreachableText } from './widgets.js';
import { $, show } from '../shared/ui.js';

const PAGE_SIZE = 50;
const MS_PER_PAGE = 3000;

export class RecordingsView {
  #page;
  #list;
  #shown = PAGE_SIZE;

  /** @param {import('./admin.js').Page} page */
  constructor(page) {
    this.#page = page;
    this.#list = new RecordingList(page.base, $('all-recordings'));
    $('more-recordings').addEventListener('click', () => {
      this.#shown += PAGE_SIZE;
      page.refresh();
    });
  }

  /** The time between two refreshes. */
  get intervalMs() {
    return (MS_PER_PAGE * this.#shown) / PAGE_SIZE;
  }

  async refresh() {
    const { api, me } = this.#page;
    const mayList = me?.grants.includes('record') ?? true;
    const { items, more, unreachable } = mayList ? await api.allRecordings(this.#shown) : { items: [], more: false, unreachable: [] };
    this.#list.draw(items.map((recording) => ({
      room: { name: recording.room, title: recording.room_exists ? recording.room_title : `${recording.room} (deleted or ended)` },
      recording,
    })));
    showText($('recordings-missing'), mayList ? unreachableText(unreachable, 'recordings') : 'This token lacks the “record” grant.');
    show($('no-recordings'), mayList && items.length === 0);
    show($('more-recordings'), more);
  }
}
