/**
 * The audience, the chat and the recording beside the publisher's preview.
 * @module
 */
import { AdminAPI } from '../shared/adminapi.js';
import { pageLink } from '../shared/links.js';
import { InfoReader } from '../client/player/info.js';
import { request } from '../client/request.js';
import { emptyRoom, reduce } from '../client/room/roster.js';
import { RoomEvents, isMultiplexed } from '../client/roomevents.js';
import { ChatPanel } from '../shared/chatpanel.js';
import { TabValue } from '../shared/credentials.js';
import { readyText } from '../shared/recordingformat.js';
import { problemText } from '../shared/refusals.js';
import { $, setText, show } from '../shared/ui.js';
import { onClick } from '../shared/widgets.js';

/** @type {Record<string, string>} */
const NEWS = {
  'recording.started': '',
  'recording.stopped': 'Preparing the recording.',
  'recording.failed': 'The recording has failed.',
};

/** PublisherRoom follows the room's events from the first time on air, and shows what the token allows. */
export class PublisherRoom {
  #name;
  #api;
  #info;
  #events;
  #chat;
  #onPublications;
  #room = emptyRoom();
  #token = '';
  #entered = false;
  #isStored = false;
  /** @type {import('../../types/api.js').Me | null} */
  #me = null;
  audience = 0;

  /** @param {string} base @param {string} room @param {() => void} onPublications called when they may have changed */
  constructor(base, room, onPublications) {
    this.#onPublications = onPublications;
    const url = `${base}v1/rooms/${encodeURIComponent(room)}`;
    this.#name = room;
    this.#api = new AdminAPI(base, () => this.#token);
    this.#info = new InfoReader(base, room);
    this.#chat = new ChatPanel((body) => request(`${url}/messages`, this.#token, { method: 'POST', body }), () => {}, 'Publisher');
    this.#events = new RoomEvents(`${url}/events?transient=true`, () => this.#token, { socket: !isMultiplexed() });
    this.#events.addEventListener('event', (event) => this.#onEvent(/** @type {CustomEvent} */ (event).detail));
    this.#events.addEventListener('refused', () => this.#leave());
    onClick($('record'), () => this.#toggleRecording());
    $('recordings', HTMLAnchorElement).href = pageLink(base, 'recordings', room);
    // The new tab inherits the storage, and a copied link lacks the token.
    $('recordings').addEventListener('click', () => { new TabValue(`sluice.token:recordings:${room}`).value = this.#token; });
  }

  /** Takes a token that the gateway has accepted for publishing. @param {string} token '' for none */
  async enter(token) {
    if (this.#entered && token === this.#token) return;
    [this.#token, this.#entered] = [token, true];
    const me = await this.#api.awaitMe(this.#name);
    if (token !== this.#token) return;
    this.#me = me;
    this.#events.stop();
    this.#events.start();
    await this.#readInfo();
  }

  async #readInfo() {
    this.#info.expire();
    const info = this.#me ? await this.#info.read(this.#token) : null; // a stream key may not ask
    if (!info) return;
    if (info.title) setText($('room'), info.title);
    this.#isStored = info.dvr;
    this.#draw();
  }

  /** @param {string} name of a publication @returns {import('../client/problem.js').Notice | null} null unless a moderator has muted it */
  noticeOfMute(name) {
    const muted = this.#room.publications.find(({ publication }) => publication === name)?.muted;
    const parts = [muted?.video && 'picture', muted?.audio && 'sound'].filter(Boolean).join(' and ');
    return parts ? { title: `A moderator has muted your ${parts}.`, detail: 'Viewers do not receive that.', next: 'Ask the moderator to lift the mute.' } : null;
  }

  #leave() {
    this.#events.stop();
    this.#room = emptyRoom();
    this.#chat.disable();
    this.#draw();
  }

  /** @param {import('../client/room/roster.js').RoomEvent} event */
  #onEvent(event) {
    const before = this.#room;
    if (event.type.startsWith('session.')) return; // an audience may be too large to list
    this.#room = reduce(before, event);
    if (this.#room.ended) {
      this.#entered = false;
      this.#leave();
      return;
    }
    if (this.#room.publications !== before.publications) this.#onPublications();
    if (event.type === 'snapshot' || 'audience' in event.data) this.audience = /** @type {{audience?: number}} */ (event.data).audience ?? 0;
    if (event.type === 'snapshot') this.#chat.enable(Boolean(this.#me?.name), !before.known);
    if (this.#room.messages !== before.messages) this.#chat.update(this.#room, !before.known);
    if (event.type === 'dvr.changed') this.#readInfo();
    if (event.type.startsWith('recording.') && this.#mayRecord()) this.#reportRecording(event);
    this.#draw();
  }

  /** @param {import('../client/room/roster.js').RoomEvent} event */
  #reportRecording({ type, data }) {
    const isEarlier = type !== 'recording.started' && this.#room.recordings.length > 0;
    if (type === 'recording.ready') report(readyText(/** @type {{cause?: string}} */ (data), isEarlier));
    else if (type in NEWS) report(isEarlier ? NEWS[type].replace(' recording', ' previous recording') : NEWS[type]);
  }

  #mayRecord() {
    return this.#me?.grants.includes('record') ?? false;
  }

  #draw() {
    const { known, recordings } = this.#room;
    show($('viewers'), known);
    setText($('viewer-count'), this.audience.toLocaleString());
    show($('recording'), recordings.length > 0 || (known && this.#isStored));
    show($('record'), known && this.#mayRecord());
    setText($('record'), recordings.length > 0 ? 'Stop recording' : 'Record');
  }

  async #toggleRecording() {
    const { recordings } = this.#room;
    try {
      if (recordings.length > 0) await Promise.all(recordings.map(({ recording }) => this.#api.stopRecording(recording)));
      else await this.#api.startRecording(this.#name);
    } catch (error) {
      report(problemText(error));
    }
  }
}

/** @param {string} text about the recording; '' hides the line */
function report(text) {
  show($('record-line'), text !== '');
  setText($('record-news'), text);
  if (text) setText($('announce'), text);
}
