/**
 * The button that starts and stops the recording of a room, and the badge that shows one.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { restrict } from './widgets.js';
import { snapshotOf } from '../client/roomevents.js';
import { find, setText, show } from '../shared/ui.js';
import { onClick } from '../shared/widgets.js';

const SNAPSHOT_MS = 3000;
/** Snapshots are read one at a time, because over HTTP/1.1 six open streams would use all of the browser's connections. */
let queue = Promise.resolve();

/** RecordButton reads the room's event snapshot, which unlike the list of recordings does not need the "record" grant. */
export class RecordButton {
  #page;
  #room;
  #button;
  #badge;
  #live = false;
  /** @type {string[]} the IDs of the recordings in progress */
  #running = [];
  #nextReadAt = 0;

  /** @param {import('./admin.js').Page} page @param {string} room @param {HTMLElement} head */
  constructor(page, room, head) {
    this.#page = page;
    this.#room = room;
    this.#button = find(head, '.record');
    this.#badge = find(head, '.recorded');
    onClick(this.#button, () => page.run(() => this.#toggle()));
  }

  /** @param {API.Room} room @param {string} missing the grant that the token lacks, or '' */
  draw(room, missing) {
    const isRecording = this.#running.length > 0;
    this.#live = room.live;
    show(this.#badge, isRecording);
    show(this.#button, isRecording || (room.live && !room.e2ee));
    setText(this.#button, isRecording ? 'Stop recording' : 'Record');
    this.#button.ariaLabel = `${this.#button.textContent} ${room.name}`;
    restrict(this.#button, missing);
  }

  /** Reads the state for a later draw. It does not wait, because a proxy may buffer event streams. */
  refresh() {
    if (performance.now() < this.#nextReadAt || (!this.#live && this.#running.length === 0)) return;
    this.#nextReadAt = Infinity;
    queue = queue.then(async () => {
      const { base, credentials } = this.#page;
      const before = this.#running;
      /** @type {{recordings?: {recording: string}[]} | null} */
      const snapshot = await snapshotOf(`${base}v1/rooms/${encodeURIComponent(this.#room)}/events`, () => credentials.token);
      if (snapshot && before === this.#running) this.#running = (snapshot.recordings ?? []).map((r) => r.recording);
      this.#nextReadAt = performance.now() + SNAPSHOT_MS;
    });
  }

  async #toggle() {
    const { api } = this.#page;
    if (this.#badge.hidden) {
      this.#running = [(await api.startRecording(this.#room)).id];
      return;
    }
    await Promise.all(this.#running.map((id) => api.stopRecording(id)));
    this.#running = [];
  }
}
