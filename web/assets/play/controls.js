/**
 * The player's controls and keyboard shortcuts.
 * @module
 */
import { SOURCE, autoText, menuName } from '../client/layers.js';
import { $, $input, $select, setText, show } from '../shared/ui.js';

const HIDE_MS = 3000; // the controls hide after this long without input

/** The button that each key presses. @type {Record<string, string>} */
const KEYS = { ' ': 'pause', k: 'pause', m: 'mute', f: 'full', p: 'pip', s: 'stats-toggle', c: 'open-chat' };

/** Controls operates a player and its video element. */
export class Controls {
  #player;
  #video;
  #hideTimer = 0;
  /** Whether the user has paused. A paused player has no session. */
  paused = false;

  /** @param {import('../client/player/playback.js').Playback} player @param {HTMLVideoElement} video */
  constructor(player, video) {
    this.#player = player;
    this.#video = video;
    this.#addPause();
    this.#addVolume();
    addScreenModes(video);
    $('quality').addEventListener('change', () => player.layers.choose($select('quality').value));
    player.addEventListener('layers', () => drawQuality(player.layers));
    player.addEventListener('media', () => this.#play());
    player.addEventListener('frame', () => this.#reveal());
    for (const name of ['pointermove', 'pointerdown', 'keydown', 'focusin']) document.addEventListener(name, () => this.#reveal());
    document.addEventListener('keydown', onKey);
  }

  /** Pausing ends the session. Resuming opens a new one, at live. @param {boolean} paused */
  setPaused(paused) {
    if (paused === this.paused) return;
    this.paused = paused;
    $('pause').dataset.paused = String(paused);
    $('pause').ariaLabel = paused ? 'Play' : 'Pause';
    if (!paused && document.activeElement === $('resume')) $('pause').focus();
    show($('resume'), paused);
    if (!paused) {
      this.#player.start();
      return;
    }
    this.#player.stop(); // first, because a canceled takeover plays the element
    this.#video.pause();
    show($('sound'), false);
    this.#reveal();
  }

  #addPause() {
    const video = this.#video;
    $('pause').addEventListener('click', () => this.setPaused(!this.paused));
    $('resume').addEventListener('click', () => this.setPaused(false));
    video.addEventListener('click', () => { if (video.paused && !this.paused) this.#play(); });
    // The browser has controls of its own: media keys, picture-in-picture, and full screen on an iPhone.
    navigator.mediaSession?.setActionHandler('pause', () => this.setPaused(true));
    navigator.mediaSession?.setActionHandler('play', () => this.setPaused(false));
    video.addEventListener('play', () => { if (!video.paused) this.setPaused(false); });
    video.addEventListener('pause', () => {
      // The element also pauses when a session ends, and while a takeover waits for the new session.
      const live = video.srcObject instanceof MediaStream ? video.srcObject.active : this.#player.hls && video.readyState > 0 && !video.ended;
      if (video.paused && live && this.#player.state === 'connected' && !this.#player.webrtc?.moving) this.setPaused(true);
    });
  }

  /** Starts playback, muted if the browser requires a user gesture for audio. */
  async #play() {
    const video = this.#video;
    if (this.paused) return;
    try {
      await video.play();
    } catch (error) {
      if (/** @type {DOMException} */ (error).name !== 'NotAllowedError' || video.muted || this.paused) return;
      video.muted = true;
      show($('sound'), true);
      await video.play().catch(() => {}); // a tap on the video starts it
    }
  }

  #addVolume() {
    const video = this.#video;
    const isSilent = () => video.muted || video.volume === 0;
    const draw = () => {
      $('mute').setAttribute('aria-pressed', String(isSilent()));
      $('mute').setAttribute('aria-label', isSilent() ? 'Sound on' : 'Mute');
      $input('volume').value = String(video.muted ? 0 : video.volume);
      if (!isSilent()) show($('sound'), false);
    };
    const unmute = () => {
      video.muted = false;
      if (video.volume === 0) video.volume = 1;
      if (!this.paused) video.play().catch(() => {}); // it is usually playing already
    };
    $('mute').addEventListener('click', () => { if (isSilent()) unmute(); else video.muted = true; });
    $('sound').addEventListener('click', unmute);
    $('volume').addEventListener('input', () => {
      video.volume = Number($input('volume').value);
      video.muted = video.volume === 0;
    });
    video.addEventListener('volumechange', draw);
    draw();
  }

  /** Shows the controls until the user has been idle for a while. */
  #reveal() {
    document.body.classList.remove('idle');
    clearTimeout(this.#hideTimer);
    this.#hideTimer = window.setTimeout(() => {
      const busy = this.#player.facts.state !== 'playing' || document.querySelector('.chrome :focus-visible');
      if (!busy) document.body.classList.add('idle');
    }, HIDE_MS);
  }
}

/** Sets up full screen and picture-in-picture. @param {HTMLVideoElement} video */
function addScreenModes(video) {
  const ignore = () => {}; // the browser may refuse, for example in a frame
  $('full').addEventListener('click', () => {
    if (document.fullscreenElement) document.exitFullscreen().catch(ignore);
    else if (document.fullscreenEnabled) document.documentElement.requestFullscreen().catch(ignore);
    else if (video.readyState > 0) video.webkitEnterFullscreen?.();
  });
  $('pip').addEventListener('click', () => {
    (document.pictureInPictureElement ? document.exitPictureInPicture() : video.requestPictureInPicture()).catch(ignore);
  });
  show($('full'), Boolean(document.fullscreenEnabled || video.webkitEnterFullscreen));
  show($('pip'), Boolean(document.pictureInPictureEnabled));
  document.addEventListener('fullscreenchange', () => {
    const on = Boolean(document.fullscreenElement);
    $('full').setAttribute('aria-pressed', String(on));
    $('full').setAttribute('aria-label', on ? 'Leave full screen' : 'Full screen');
  });
}

/** Updates the quality menu's options in place, because the menu may be open. @param {import('../client/player/playback.js').Playback['layers']} layers */
function drawQuality({ announced, current, chosen }) {
  const menu = $select('quality');
  const items = [{ rid: '', active: true }, ...announced];
  menu.length = items.length;
  items.forEach((item, i) => {
    setText(menu.options[i], item.rid ? menuName(item, announced) : autoText(current));
    Object.assign(menu.options[i], { value: item.rid, disabled: !item.active });
  });
  const rid = chosen || (current?.auto === false ? current.rid || SOURCE : '');
  const index = Math.max(0, items.findIndex((item) => item.rid === rid));
  if (menu.selectedIndex !== index) menu.selectedIndex = index;
  show(menu, announced.length > 1);
}

/** @param {KeyboardEvent} event */
function onKey(event) {
  const { key, target } = event;
  if (event.ctrlKey || event.metaKey || event.altKey || event.repeat || !Object.hasOwn(KEYS, key)) return;
  // Fields need all keys, and buttons need the space bar.
  if (target instanceof Element && target.closest(`input:not([type=range]), select, dialog, #chat${key === ' ' ? ', button' : ''}`)) return;
  if ($(KEYS[key]).hidden) return;
  event.preventDefault();
  $(KEYS[key]).click();
}
