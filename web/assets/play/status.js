/**
 * The player's status: the pill, the audience, the poster, and the notice that explains why there is no video.
 * @module
 */
/** @import { Notice } from '../client/problem.js' */
import { OFFLINE, STILL, UNPLAYABLE } from '../client/problem.js';
import { $, setText, show } from '../shared/ui.js';

/** @type {Record<string, string>} */
const TONES = { playing: 'live', stalled: 'warn', paused: 'warn', refused: 'bad', retrying: 'warn', interrupted: 'warn' };
/** @type {Record<string, string>} */
const LABELS = {
  connecting: 'Connecting', waiting: 'Waiting', playing: 'Live', 'audio-only': 'Sound only', stalled: 'Waiting', reconnecting: 'Reconnecting', paused: 'Paused', failed: 'Not playing',
};

/** PlayerStatus draws a player's state. style.css uses the finer phase of its diagnostics. */
export class PlayerStatus {
  #player;
  #phase = 'start';
  /** @type {Partial<Notice> | null} */
  #notice = null;
  /** @type {Partial<Notice> | null} */
  #offer = null;
  #canReplay = false;

  /** @param {import('../client/player.js').Player} player */
  constructor(player) {
    this.#player = player;
    player.addEventListener('statechange', () => { if (player.state !== 'failed') this.#set(player.notice); });
    player.addEventListener('timelinechange', () => { if (this.#phase !== 'start') this.#draw(); });
    player.addEventListener('infochange', () => {
      drawInfo(player.info);
      drawWarning(player.warning);
    });
    for (const type of ['load', 'error']) {
      $('poster').addEventListener(type, () => {
        show($('poster'), type === 'load');
        this.#draw();
      });
    }
  }

  /** Shows that the gateway has refused every credential. @param {Partial<Notice>} notice */
  showRefusal(notice) {
    this.#set(notice);
    if (notice.askToken) $('token').focus();
  }

  /**
   * Sets the notice that offers other publications. It replaces the usual one while the player waits for media.
   * @param {Partial<Notice> | null} notice
   */
  offer(notice) {
    this.#offer = notice;
    if (this.#phase !== 'start') this.#draw();
  }

  /** Allows "Watch replay" to appear, once the code that handles it has loaded. */
  enableReplay() {
    this.#canReplay = true;
    if (this.#phase !== 'start') this.#draw();
  }

  /** @param {Partial<Notice> | null} notice null hides the notice */
  #set(notice) {
    const phase = this.#player.diagnostics.facts.state;
    if (phase === 'stopped' && this.#phase === 'playing') keepFrame();
    [this.#phase, this.#notice] = [phase, notice];
    this.#draw();
  }

  #draw() {
    const [phase, state] = [this.#phase, this.#player.state];
    const unplayable = this.#notice?.title === UNPLAYABLE;
    const offer = ['waiting', 'connected', 'stalled'].includes(phase) ? this.#offer : null;
    const isStill = !offer && this.#notice?.title === STILL.title;
    const notice = isStill ? null : offer ?? this.#notice;
    const offline = notice?.detail === OFFLINE.detail;
    const { behind, spans, diagnostics } = this.#player;
    const seeking = diagnostics.picture.active && ['connecting', 'connected'].includes(phase) && !offline;
    const replaying = behind && (state === 'playing' || seeking);
    const label = (offline && 'Offline') || (isStill && 'Still picture') || (replaying && 'Replay') || LABELS[unplayable && state !== 'audio-only' ? 'failed' : state];
    const hasForm = offer !== null || ['retrying', 'refused'].includes(phase); // its buttons have the colours of the page
    if (offline || !['stopped', 'connecting', 'connected'].includes(phase)) show($('still'), false);
    document.body.dataset.phase = isStill ? 'playing' : phase;
    document.body.dataset.state = state;
    document.body.dataset.picture = String((phase !== 'connecting' && !hasForm) || seeking || !$('still').hidden || !$('poster').hidden);
    document.body.classList.toggle('seeking', seeking);
    $('pill').dataset.tone = offline || (behind && phase === 'playing') ? 'quiet' : TONES[phase] ?? 'quiet';
    setText($('state'), label);
    show($('hint'), phase === 'interrupted');
    show($('notice'), notice !== null);
    show($('choices'), offer !== null);
    show($('replay'), this.#canReplay && offline && spans.length > 0);
    show($('again'), phase === 'retrying' || (phase === 'refused' && !notice?.askToken));
    show($('token-form'), phase === 'refused' && Boolean(notice?.askToken));
    show($('pulse'), phase !== 'refused' && !offer && !unplayable && !offline);
    if (notice) {
      setText($('notice-title'), notice.title ?? '');
      setText($('notice-detail'), notice.detail ?? '');
      setText($('notice-next'), notice.next ?? '');
    }
    setText($('announce'), notice ? [notice.title, notice.detail, notice.next].filter(Boolean).join(' ') : label);
  }
}

/** Shows a message about the page's link until the viewer next clicks or types. @param {string} text */
export function showLinkFault(text) {
  show($('link-fault'), true);
  setText($('link-fault'), text);
  for (const type of ['click', 'keydown']) document.addEventListener(type, () => show($('link-fault'), false), { once: true });
}

/** Copies the current frame, because browsers may blank a video whose tracks have ended. */
function keepFrame() {
  const video = $('video', HTMLVideoElement);
  const still = Object.assign($('still', HTMLCanvasElement), { width: video.videoWidth, height: video.videoHeight });
  still.getContext('2d')?.drawImage(video, 0, 0);
  show(still, true);
}

/** Says why there is no sound. style.css then hides the controls for it. @param {Notice | null} warning */
function drawWarning(warning) {
  document.body.classList.toggle('soundless', warning !== null);
  setText($('warning-title'), warning?.title ?? '');
  setText($('warning-detail'), warning ? `${warning.detail} ${warning.next}` : '');
}

/** @param {import('../../types/sluice.js').StreamInfo} info */
function drawInfo({ audience, poster }) {
  show($('viewers'), audience > 0);
  setText($('viewer-count'), audience.toLocaleString());
  if (poster !== ($('poster').getAttribute('src') ?? '')) $('poster').setAttribute('src', poster);
}
