/**
 * The media elements of a Room, and the choice of the publications whose video is received.
 * @module
 */
/** @import { RoomPublication } from '../../../types/sluice.js' */
/** @import { Call } from './call.js' */
import { LARGE_ABOVE } from './receiver.js';

const MAX_PRIORITY = 9;

/** @typedef {readonly {id: string, priority?: number}[]} Choice */

/**
 * Videos has an element for each publication that is shown or whose audio plays. It fires the room's events
 * "videoadded", "videoremoved" and "audioblocked".
 */
export class Videos {
  #room;
  /** @type {Call | null} */
  #call = null;
  /** @type {Map<string, HTMLVideoElement>} by publication */
  #videos = new Map();
  /** @type {HTMLAudioElement[]} those of the speaker sessions */
  #audios = [];
  /** @type {Choice | null} null lets #choose decide */
  #choice = null;
  /** @type {string[]} the latest speakers, oldest first */
  #speakers = [];
  #device = '';
  #notifying = false;

  /** @param {EventTarget & {publications: readonly RoomPublication[]}} room */
  constructor(room) {
    this.#room = room;
  }

  /** @param {Call} call @param {AbortSignal} signal removes all elements */
  start(call, signal) {
    this.#call = call;
    for (const type of ['visibilitychange', 'leavepictureinpicture']) document.addEventListener(type, () => this.update(), { signal });
    signal.addEventListener('abort', () => {
      this.#call = null;
      for (const [id, video] of this.#videos) this.#remove(id, video);
    });
  }

  /** @param {Choice | null} choice @throws {TypeError} */
  show(choice) {
    if (choice?.some(({ id, priority = 0 }) => typeof id !== 'string' || !Number.isInteger(priority) || priority < 0 || priority > MAX_PRIORITY)) {
      throw new TypeError(`sluice: show needs a list of {id, priority}, with priorities from 0 to ${MAX_PRIORITY}`);
    }
    this.#choice = choice && [...choice];
    this.update();
  }

  /** Adds and removes elements, and tells the receiver which video is needed. */
  update() {
    // A listener may call show while the receiver is opening a session, which it would then open twice.
    if (this.#notifying) queueMicrotask(() => this.update());
    const call = this.#call;
    if (!call || this.#notifying) return;
    const known = new Set(this.#room.publications.map(({ id }) => id));
    const shown = (this.#choice ?? this.#choose()).filter(({ id }) => known.has(id));
    /** @type {import('./receiver.js').Demand} */
    const demand = new Map();
    for (const { id, priority = 0 } of shown) {
      const video = this.video(id);
      if (!this.#call) return; // a listener has closed the room
      const publisher = call.publishers.get(id);
      if (publisher) preview(video, publisher.stream);
      else demand.set(id, { priority, video: !document.hidden || document.pictureInPictureElement === video });
    }
    call.receiver.show(demand);
    for (const [id, video] of this.#videos) if (!shown.some((one) => one.id === id) && !call.receiver.uses(id)) this.#remove(id, video);
  }

  /** @returns {Choice} all of a small call. Of a large one: the user's own, screens, the latest speakers, and then the earliest. */
  #choose() {
    const { publications } = this.#room;
    const others = publications.filter(({ local }) => !local);
    const speaker = others.find(({ speaking }) => speaking)?.id;
    if (speaker) this.#speakers = [...this.#speakers.filter((id) => id !== speaker), speaker].slice(-LARGE_ABOVE);
    /** @param {RoomPublication} publication */
    const rank = ({ id, source }) => (source === 'screen' ? LARGE_ABOVE : this.#speakers.indexOf(id));
    return [...publications.filter(({ local }) => local), ...others.sort((a, b) => rank(b) - rank(a)).slice(0, LARGE_ABOVE)]
      .map(({ id, source }) => ({ id, priority: source === 'screen' ? 2 : Number(id === speaker && others.length > 1) }));
  }

  /** @param {string} id @returns {HTMLVideoElement} */
  video(id) {
    let video = this.#videos.get(id);
    if (video) return video;
    video = Object.assign(document.createElement('video'), { playsInline: true, muted: Boolean(this.#call?.isOwn(id)) });
    this.#prepare(video);
    this.#videos.set(id, video);
    this.#notify('videoadded', { id, video });
    return video;
  }

  /** @returns {HTMLAudioElement} a new element, which its player removes */
  audio() {
    const audio = document.createElement('audio');
    this.#prepare(audio);
    document.body.append(audio);
    this.#audios = [...this.#audios.filter(({ srcObject, isConnected }) => srcObject || isConnected), audio];
    return audio;
  }

  /** @param {string} id of an output device, '' for the default one */
  setOutputDevice(id) {
    this.#device = id;
    for (const element of [...this.#videos.values(), ...this.#audios]) this.#useDevice(element);
  }

  /** Starts the media that the browser has blocked. */
  play() {
    for (const element of [...this.#videos.values(), ...this.#audios]) this.#play(element);
  }

  /** @param {HTMLMediaElement} element */
  #prepare(element) {
    element.autoplay = true;
    element.addEventListener('loadedmetadata', () => this.#play(element));
    // Browsers pause an element that the page takes out of the document, which would silence a participant.
    element.addEventListener('pause', () => { if (!element.isConnected && element.srcObject && !element.ended) this.#play(element); });
    this.#useDevice(element);
  }

  /** @param {HTMLMediaElement} element */
  #play(element) {
    element.play().catch((error) => { if (error.name === 'NotAllowedError') this.#notify('audioblocked'); });
  }

  /** @param {HTMLMediaElement} element */
  #useDevice(element) {
    if (element.setSinkId && (element.sinkId ?? '') !== this.#device) element.setSinkId(this.#device).catch(() => {}); // if it was unplugged, the default device plays
  }

  /** @param {string} id @param {HTMLVideoElement} video */
  #remove(id, video) {
    this.#videos.delete(id);
    video.srcObject = null;
    video.remove();
    this.#notify('videoremoved', { id, video });
  }

  /** @param {string} type @param {object} [detail] */
  #notify(type, detail) {
    this.#notifying = true;
    this.#room.dispatchEvent(new CustomEvent(type, { detail }));
    this.#notifying = false;
  }
}

/** Shows the user's own stream. @param {HTMLVideoElement} video @param {MediaStream} stream */
function preview(video, stream) {
  const [track] = stream.getVideoTracks();
  if (/** @type {MediaStream | null} */ (video.srcObject)?.getVideoTracks()[0] !== track) video.srcObject = track ? new MediaStream([track]) : null;
}
