/**
 * Publishes the user's camera, microphone and screen in a call, and draws their buttons.
 * @module
 */
/** @import { PublishingChange, Room } from '../../types/sluice.js' */
import { NOTICES } from './notices.js';
import { showWarning } from './status.js';
import { OWN_DEVICES, drawButton, drawSwitch, failedDevice, retryDevice, toggle } from './switches.js';
import { dismiss, toast, toastButton } from './toasts.js';
import { secondsText } from '../client/format.js';
import { NONE, canShareScreen } from '../shared/capture.js';
import { streamOf } from '../shared/deviceview.js';
import { noticeText } from '../shared/refusals.js';
import { SoleTab } from '../shared/soletab.js';
import { $, show } from '../shared/ui.js';

const SLOW_DEVICE_MS = 1500;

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
  /** Whether the camera's publication has had video. It then keeps it, because recordings would hold the last picture. */
  #sendsVideo = false;
  /** The text about a device that was last shown. */
  #shownFailure = '';
  /** @type {object | null} */
  #slowRequest = null;
  /** @type {Set<string>} the publications whose last attempt has failed */
  #undelivered = new Set();
  #soleTab = new SoleTab(() => { if (this.#meeting.call && !this.#meeting.dialing) this.#meeting.end(NOTICES.otherTab); });

  /** @param {import('./meeting.js').Meeting} meeting */
  constructor(meeting) {
    this.#meeting = meeting;
    const { devices } = meeting;
    for (const which of OWN_DEVICES) {
      $(`switch-${which}`).addEventListener('click', () => (this.#blocked[which] ? toast(which, DEVICES[which].muted) : toggle(devices, which)));
    }
    $('share').addEventListener('click', () => (devices.screen.track ? devices.release('screen') : devices.open('screen')));
    $('trouble-again').addEventListener('click', () => {
      showWarning(null);
      meeting.call?.unpublish('camera');
      this.publish();
    });
    devices.addEventListener('change', () => this.publish());
    meeting.onCall('publishing', ({ detail }) => this.#onPublishing(detail));
    meeting.on('start', () => {
      this.#blocked = { microphone: false, camera: false };
      this.#sendsVideo = false;
      this.#undelivered.clear();
    });
    meeting.onCall('change', (_, call) => this.#followMutes(call));
    meeting.on('draw', (call) => this.#warn(call.publications.find(({ warning }) => warning)?.warning ?? ''));
    meeting.on('end', () => this.#warn(''));
  }

  /** Publishes the devices that are open, and their state. */
  publish() {
    const { call, devices, size } = this.#meeting;
    this.#showFailure();
    if (!call || call.state === 'closed') return;
    const { camera, microphone, screen, screenVideo } = devices;
    const mayPublish = call.grants.includes('publish') && !this.#meeting.viewOnly;
    const isStopped = devices.isPaused('camera') && camera.setting.id !== NONE;
    this.#sendsVideo = mayPublish && (this.#sendsVideo || camera.track !== null || isStopped);
    if (mayPublish && (this.#sendsVideo || microphone.track)) {
      const stream = streamOf(microphone.track, this.#sendsVideo ? devices.picture('camera') : null);
      call.publish(stream, { maxFramerate: size.fps, maxBitrate: this.#meeting.number('bitrate', 0) * 1000 });
    } else this.#unpublish('camera');
    if (mayPublish && screenVideo) call.publish(streamOf(screenVideo, screen.sound), { source: 'screen', maxFramerate: screen.setting.fps });
    else this.#unpublish('screen');
    this.#meeting.draw();
  }

  /** Tells the user in a call why a device has not opened, for as long as that is true. */
  #showFailure() {
    const { call, devices } = this.#meeting;
    const { screen } = devices;
    const isDismissed = ['NotAllowedError', 'ended'].includes(screen.failure?.cause ?? '') && !screen.failure?.notice.next;
    const ownFailure = failedDevice(devices)?.failure;
    const failure = (call && (ownFailure ?? (isDismissed ? null : screen.failure))) ?? null;
    const titles = [...new Set(OWN_DEVICES.flatMap((name) => devices[name].failure?.notice.title ?? []))];
    const text = failure ? noticeText({ ...failure.notice, title: titles.join(' ') || failure.notice.title }) : this.#waitingText();
    if (text === this.#shownFailure) return;
    this.#shownFailure = text;
    if (!text) dismiss('device');
    else toast('device', text, { actions: ownFailure ? [toastButton('Try again', async () => retryDevice(devices))] : [] });
  }

  /** Names a device that takes long to open, and looks again once one that has just been asked would. */
  #waitingText() {
    const { call, devices } = this.#meeting;
    const name = OWN_DEVICES.find((one) => devices[one].requested);
    const request = call && name ? devices[name].requested : null;
    if (!request) return '';
    if (request === this.#slowRequest) return `Waiting for the ${name}. Your browser may ask you first.`;
    setTimeout(() => {
      if (!name || devices[name].requested !== request) return;
      this.#slowRequest = request;
      this.#showFailure();
    }, SLOW_DEVICE_MS);
    return '';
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
    for (const which of OWN_DEVICES) {
      const { kind, muted, lifted } = DEVICES[which];
      if (!own?.live || own.muted[kind] === this.#blocked[which]) continue;
      this.#blocked[which] = own.muted[kind];
      toast(which, own.muted[kind] ? muted : lifted);
      this.#meeting.devices.setPaused(which, true);
    }
  }

  /** @param {PublishingChange} change */
  #onPublishing({ source: which, state, notice, error, retryMs }) {
    const full = error?.problem === 'room-full';
    const { call, room } = this.#meeting;
    if (call && state === 'connected' && which === 'camera') this.#soleTab.hold(room, call.identity);
    if (state === 'retrying') this.#undelivered.add(which);
    else if (state !== 'connecting') this.#undelivered.delete(which);
    if (state === 'connected' && this.#undelivered.size > 0) this.#showUndelivered();
    else if (state === 'connected') showWarning(this.#meeting.call?.grants.includes('subscribe') === false ? NOTICES.sendOnly : null);
    else if (state === 'interrupted') showWarning({ title: 'Your connection is interrupted.', detail: 'Reconnecting.' });
    else if (full && which === 'screen') {
      this.#meeting.devices.release('screen'); // or it would appear at some later time, when the user no longer expects that
      showWarning({ title: 'Your screen could not be shared.', detail: NOTICES.full.detail });
    } else if (full) showWarning(NOTICES.full);
    else if (state === 'retrying') this.#showUndelivered(notice, `Next attempt in ${secondsText(retryMs)}.`);
    else if (state === 'refused') {
      if (which === 'screen') this.#meeting.devices.release('screen');
      showWarning({ ...notice, title: which === 'screen' ? 'Your screen could not be shared.' : 'The others do not see you.', detail: [notice?.title, notice?.detail].filter(Boolean).join(' ') }, which === 'camera');
    }
    this.#meeting.draw();
  }

  /** @param {Partial<import('../client/problem.js').Notice> | null} [cause] @param {string} [next] */
  #showUndelivered(cause, next = 'Trying again.') {
    const parts = [this.#undelivered.has('camera') && 'camera and microphone', this.#undelivered.has('screen') && 'screen'].filter(Boolean);
    showWarning({ title: `The others do not receive your ${parts.join(' or your ')}.`, detail: noticeText({ ...cause, next: '' }), next });
  }

  /** @param {'camera' | 'screen'} which */
  #unpublish(which) {
    this.#meeting.call?.unpublish(which);
    if (!this.#undelivered.delete(which)) return;
    if (this.#undelivered.size > 0) this.#showUndelivered();
    else showWarning(null);
  }

  drawButtons() {
    const silenced = this.#blocked.microphone;
    const { devices } = this.#meeting;
    if (silenced) drawButton('switch-microphone', false, 'Silenced', !devices.microphone.track, 'A moderator silenced you');
    else drawSwitch('switch-microphone', devices, 'microphone');
    $('switch-microphone').dataset.silenced = String(silenced);
    drawSwitch('switch-camera', devices, 'camera');
    drawButton('share', devices.isOn('screen'), devices.isOn('screen') ? 'Stop sharing' : 'Share screen');
    show($('share'), canShareScreen());
  }
}
