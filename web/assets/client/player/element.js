/**
 * The element <sluice-player>: a Player with the browser's own controls, the room's poster and the player's notices.
 * @module
 */
/** @import * as Public from '../../../types/sluice.js' */
import { STILL } from '../problem.js';
import { serverURL } from '../options.js';
import { ask } from '../tokensource.js';
import { Player } from './index.js';

/** A change of one of these attributes needs a new Player. */
const SOURCE = ['server', 'room', 'publication', 'mode', 'region', 'latency', 'from', 'to', 'preview'];
const STYLE = `
:host { display: block; position: relative; aspect-ratio: 16 / 9; overflow: hidden; background: #000; color: #fff; font: 15px/1.4 system-ui, sans-serif; }
:host([hidden]), [hidden] { display: none; }
video, img { position: absolute; inset: 0; width: 100%; height: 100%; object-fit: contain; }
img { background: #000; pointer-events: none; }
div { position: absolute; inset: 0; display: grid; place-content: center; justify-items: center; gap: 12px; padding: 16px; pointer-events: none; }
p { margin: 0; max-width: 30em; padding: 10px 16px; border-radius: 10px; background: rgb(0 0 0 / 75%); text-align: center; white-space: pre-line; overflow-wrap: anywhere; }
[part=warning] { position: absolute; inset: 12px 12px auto; width: fit-content; margin: auto; font-size: 13px; }
p:empty { position: absolute; padding: 0; }
button { padding: 12px 24px; border: 0; border-radius: 99px; background: #fff; color: #12181d; font: inherit; cursor: pointer; pointer-events: auto; }
button, strong { font-weight: 600; }
button:focus-visible { outline: 2px solid #fff; outline-offset: 2px; }`;

/** @template {keyof HTMLElementTagNameMap} Tag @param {Tag} tag @param {string} name */
function createPart(tag, name) {
  const element = document.createElement(tag);
  element.part.add(name);
  return element;
}

/** @param {HTMLElement} part @param {Partial<Public.Notice> | null} [notice] */
function writeNotice(part, notice) {
  const text = [notice?.title, notice?.detail].filter(Boolean).join('\n');
  if (text === part.textContent) return;
  const title = notice?.title ?? '';
  part.textContent = text.slice(title.length);
  if (title) part.prepend(Object.assign(document.createElement('strong'), { textContent: title }));
}

/** Returns a text that is the same for equivalent attributes. @param {Record<string, string | undefined>} options */
function sourceOf(options) {
  try {
    return JSON.stringify({ ...options, server: serverURL(options.server), mode: options.mode ?? 'auto' });
  } catch {
    return JSON.stringify(options); // the Player will say what is invalid
  }
}

// Frameworks also import the client on the server, which has no DOM.
const Base = globalThis.HTMLElement ?? Object;

/** PlayerElement has a Player while it is in a document and names a room. */
export class PlayerElement extends Base {
  static observedAttributes = [...SOURCE, 'token', 'poster', 'muted', 'nocontrols'];
  #video = createPart('video', 'video');
  #poster = createPart('img', 'poster');
  #notice = createPart('p', 'notice');
  #warning = createPart('p', 'warning');
  #button = createPart('button', 'button');
  /** @type {Player | null} */
  #player = null;
  #source = ''; // the attributes of #player
  /** @type {Public.Token} */
  #token = '';
  #playerToken = this.#token;
  /** The player gets this in place of any token function, because frameworks pass a new one at each render. */
  #askLatest = () => ask(this.#token);
  #invalid = ''; // why the attributes allow no Player
  #audioBlocked = false;

  constructor() {
    super();
    const [root, sheet, overlay] = [this.attachShadow({ mode: 'open' }), new CSSStyleSheet(), document.createElement('div')];
    sheet.replaceSync(STYLE); // a Content-Security-Policy may forbid a style element
    root.adoptedStyleSheets = [sheet];
    overlay.append(this.#notice, this.#warning, this.#button);
    root.append(this.#video, this.#poster, overlay);
    Object.assign(this.#poster, { alt: '', referrerPolicy: 'no-referrer', onload: () => this.#draw() });
    for (const part of [this.#notice, this.#warning]) part.setAttribute('role', 'status');
    this.#video.addEventListener('volumechange', () => this.#draw());
    this.#button.addEventListener('click', () => {
      if (this.#audioBlocked) this.#video.muted = false;
      this.#player?.play();
    });
    if (Object.hasOwn(this, 'token')) { // it was set before the element was defined
      this.#token = this.token;
      Reflect.deleteProperty(this, 'token');
    }
  }

  get player() {
    return this.#player;
  }

  get video() {
    return this.#video;
  }

  get token() {
    return this.#token;
  }

  set token(token) {
    this.#token = token ?? '';
    this.#update();
  }

  connectedCallback() {
    this.#update();
  }

  disconnectedCallback() {
    this.#update();
  }

  /** @param {string} name @param {string | null} old @param {string | null} value */
  attributeChangedCallback(name, old, value) {
    if (value === old || (name === 'muted' && value !== null && old !== null)) return;
    if (name === 'muted') this.#video.muted = value !== null;
    else if (name === 'token') this.token = value ?? '';
    else this.#update();
  }

  async #update() {
    await null; // so that several changes open one session, and a move within the document none
    const options = Object.fromEntries(SOURCE.map((name) => [name, this.getAttribute(name) || undefined]));
    const source = this.isConnected && options.room ? sourceOf(options) : '';
    const token = typeof this.#token === 'function' ? this.#askLatest : this.#token;
    if (source !== this.#source) {
      this.#player?.close();
      [this.#source, this.#player, this.#invalid] = [source, null, ''];
      if (source) this.#open({ ...options, token });
    } else if (token !== this.#playerToken) this.#player?.setToken(token);
    this.#playerToken = token;
    this.#draw();
  }

  /** @param {object} options */
  #open(options) {
    try {
      this.#player = new Player({ room: '', ...options, video: this.#video, autoplay: !this.hasAttribute('noautoplay') });
    } catch (error) {
      this.#invalid = /** @type {Error} */ (error).message;
      return;
    }
    for (const type of ['statechange', 'layerschange', 'infochange', 'timelinechange', 'audioblocked']) {
      this.#player.addEventListener(type, () => {
        this.#audioBlocked ||= type === 'audioblocked';
        this.#draw();
        this.dispatchEvent(new Event(type));
      });
    }
  }

  #draw() {
    const { state = 'closed', notice, warning, info, autoplayBlocked } = this.#player ?? {};
    const controls = !this.hasAttribute('nocontrols');
    const keepsPicture = this.#player?.diagnostics.picture.active || (this.#player?.behind && this.#video.readyState > 0);
    const hasPicture = ['playing', 'stalled', 'reconnecting'].includes(state) || Boolean(keepsPicture);
    const poster = this.getAttribute('poster') ?? info?.poster;
    if (poster && poster !== this.#poster.getAttribute('src')) this.#poster.src = poster;
    this.#poster.hidden = !poster || !this.#poster.naturalWidth || hasPicture || state === 'audio-only'; // it would cover the controls
    this.#video.controls = controls && (hasPicture || state === 'audio-only');
    this.#video.style.opacity = state === 'waiting' ? '0' : ''; // it keeps the last frame of a stream that has ended
    this.#video.ariaLabel = info?.title || 'Live stream';
    writeNotice(this.#notice, this.#invalid ? { title: this.#invalid } : (notice?.title !== STILL.title && notice) || null);
    writeNotice(this.#warning, warning);
    this.#audioBlocked &&= this.#video.muted;
    /** @type {Record<string, string>} */
    const actions = { paused: 'Play', failed: 'Try again' };
    this.#button.textContent = actions[state] ?? (this.#audioBlocked && this.#video.controls && !warning ? 'Tap for sound' : '');
    this.#button.hidden = !(controls || autoplayBlocked) || !this.#button.textContent;
  }
}
