/**
 * Publishes the user's camera, microphone and screen in a call, and draws their buttons.
 * @module
 */
/** @import { PublishingChange, Room } from '../../types/sluice.js' */
import { NOTICES } from './notices.js';
import { showWarning } from './status.js';
import { canShareScreen, capture, noticeForCapture } from '../client/publisher/capture.js';
import { dismiss, toast } from './toasts.js';
import { secondsText } from '../client/format.js';
import { $, $button, find, setText, show } from '../shared/ui.js';

/** The track of each device, and what the user is told when a moderator mutes it and lifts the mute. */
const DEVICES = /** @type {const} */ ({
  microphone: { kind: 'audio', muted: 'A moderator muted you. Raise your hand to ask to speak.', lifted: 'A moderator has allowed you to speak again. Unmute when you are ready.' },
  camera: { kind: 'video', muted: 'A moderator turned your camera off.', lifted: 'A moderator has allowed you to use your camera again.' },
});

/** Sender keeps the call's publications in step with the user's devices. */
export class Sender {
  #meeting;
  /** What a moderator has muted. */
  #blocked = { microphone: false, camera: false };
  /** The last warning about the program, which is shown only once. */
  #warning = '';
  /** @type {MediaStream | null} the screen that is shared */
  screen = null;

  /** @param {import('./meeting.js').Meeting} meeting */
  constructor(meeting) {
    this.#meeting = meeting;
    const { media } = meeting;
    for (const which of /** @type {const} */ (['microphone', 'camera'])) {
      $(`switch-${which}`).addEventListener('click', () => (this.#blocked[which] ? toast(which, DEVICES[which].muted) : media.switch(which, !media[which])));
    }
    $('share').addEventListener('click', () => (this.screen ? this.stopSharing() : this.#share()));
    $('trouble-again').addEventListener('click', () => {
      showWarning(null);
      meeting.call?.unpublish('camera');
      this.publish();
    });
    media.addEventListener('change', () => this.publish());
    meeting.onCall('publishing', ({ detail }) => this.#onPublishing(detail));
    meeting.on('start', () => { this.#blocked = { microphone: false, camera: false }; });
    meeting.onCall('change', (_, call) => this.#followMutes(call));
    meeting.on('draw', (call) => this.#warn(call.publications.find(({ warning }) => warning)?.warning ?? ''));
    meeting.on('end', () => this.stopSharing());
    meeting.on('end', () => this.#warn(''));
  }

  /** Whether the microphone exists and is on. */
  get microphone() {
    return this.#meeting.media.microphone && this.#meeting.media.track('audio') !== undefined;
  }

  /** Whether the camera exists and is on. */
  get camera() {
    return this.#meeting.media.camera && this.#meeting.media.track('video') !== undefined;
  }

  /** Publishes the devices that are open, and their state. */
  publish() {
    const { call, media: { stream }, size } = this.#meeting;
    if (!call || call.state === 'closed') return;
    if (stream.getTracks().length === 0 || !call.grants.includes('publish')) call.unpublish('camera');
    else call.publish(stream, { maxFramerate: size.fps, maxBitrate: this.#meeting.number('bitrate', 0) * 1000 });
  }

  /** Shows the gateway's warning about the user's publication. @param {string} warning '' for none */
  #warn(warning) {
    if (warning === this.#warning) return;
    this.#warning = warning;
    // The gateway's advice is to select another codec, which this page does not offer.
    if (warning) toast('program', `${warning} Tell the operator.`, { stays: true });
    else dismiss('program');
  }

  /**
   * Switches a device off when a moderator mutes it, so that lifting the mute sends nothing until the user agrees.
   * @param {Room} call
   */
  #followMutes(call) {
    const own = call.participants[0].camera;
    for (const which of /** @type {const} */ (['microphone', 'camera'])) {
      const { kind, muted, lifted } = DEVICES[which];
      if (!own?.live || own.muted[kind] === this.#blocked[which]) continue;
      this.#blocked[which] = own.muted[kind];
      toast(which, own.muted[kind] ? muted : lifted);
      this.#meeting.media.switch(which, false);
    }
  }

  /** @param {PublishingChange} change */
  #onPublishing({ source: which, state, notice, error, retryMs }) {
    const full = error?.problem === 'room-full';
    if (state === 'connected') showWarning(this.#meeting.call?.grants.includes('subscribe') === false ? NOTICES.sendOnly : null);
    else if (state === 'interrupted') showWarning({ title: 'Your connection is interrupted.', detail: 'Reconnecting.' });
    else if (full && which === 'screen') {
      this.stopSharing(); // or it would appear at some later time, when the user no longer expects that
      showWarning({ title: 'Your screen could not be shared.', detail: NOTICES.full.detail });
    } else if (full) showWarning(NOTICES.full);
    else if (state === 'retrying') showWarning({ ...notice, next: `Next attempt in ${secondsText(retryMs)}.` });
    else if (state === 'refused') {
      if (which === 'screen') this.stopSharing();
      showWarning({ ...notice, title: which === 'screen' ? 'Your screen could not be shared.' : 'The others do not see you.', detail: [notice?.title, notice?.detail].filter(Boolean).join(' ') }, which === 'camera');
    }
    this.#meeting.draw();
  }

  async #share() {
    const { call, size, query } = this.#meeting;
    const options = /** @type {const} */ ({ source: 'screen', audio: true, voice: false, cameraId: '', microphoneId: '', width: 2560, height: 1440, fps: Math.min(size.fps, 15) });
    try {
      const stream = await capture({ ...options, ...(query.has('width') ? { width: size.width, height: size.height } : {}) });
      if (!call || call !== this.#meeting.call || !call.grants.includes('publish')) { // it has ended while the picker was open
        for (const track of stream.getTracks()) track.stop();
        return;
      }
      this.screen = stream;
      stream.getVideoTracks()[0]?.addEventListener('ended', () => { if (this.screen === stream) this.stopSharing(); }); // stopped with the browser's own button
      call.publish(stream, { source: 'screen', maxFramerate: options.fps });
    } catch (error) {
      const notice = noticeForCapture(error, 'screen');
      if (!(error instanceof Error && error.name === 'NotAllowedError')) showWarning(notice); // the user dismissed the picker
    }
    this.#meeting.draw();
  }

  stopSharing() {
    for (const track of this.screen?.getTracks() ?? []) track.stop();
    this.screen = null;
    this.#meeting.call?.unpublish('screen');
  }

  drawButtons() {
    const silenced = this.#blocked.microphone;
    const { media } = this.#meeting;
    if (silenced) drawButton('switch-microphone', this.microphone, 'Silenced', !media.track('audio'), 'A moderator silenced you');
    else drawSwitch('switch-microphone', media, 'microphone');
    $('switch-microphone').dataset.silenced = String(silenced);
    drawSwitch('switch-camera', media, 'camera');
    drawButton('share', this.screen !== null, this.screen ? 'Stop sharing' : 'Share screen');
    show($('share'), canShareScreen());
  }
}

/** Draws the button of a device, in the lobby or the call. @param {string} id @param {import('./meeting.js').Meeting['media']} media @param {'microphone' | 'camera'} which */
export function drawSwitch(id, media, which) {
  const [stop, start] = which === 'camera' ? ['Stop camera', 'Start camera'] : ['Mute', 'Unmute'];
  if (media.track(DEVICES[which].kind)) drawButton(id, media[which], media[which] ? stop : start);
  else drawButton(id, false, `No ${which}`, true);
}

/**
 * Draws a button of the toolbar.
 * @param {string} id @param {boolean} on @param {string} label
 */
export function drawButton(id, on, label, disabled = false, title = label) {
  $(id).dataset.on = String(on); // no aria-pressed: the label already names the action
  $button(id).disabled = disabled;
  $(id).title = title;
  setText(find($(id), '.label'), label);
}
