/**
 * What /publish sends: one picture, from a camera or a screen, and one sound.
 * @module
 */
/** @import { Setting } from '../shared/capture.js' */
import { NONE } from '../shared/capture.js';
import { Devices } from '../shared/devices.js';

/** @typedef {'camera' | 'screen' | 'none'} Kind */

const PICTURES = /** @type {const} */ (['camera', 'screen']);

/** Source keeps only the devices open whose media is sent. Its devices fire "change" for it too. */
export class Source {
  /** @type {'camera' | 'screen' | null} the picture that is being opened */
  #target = null;
  /** @type {Kind} changes only once the new picture is there */
  kind;

  /** @param {Kind} kind @param {Setting} format @param {string} microphone its ID @param {string} room */
  constructor(kind, format, microphone, room) {
    this.kind = kind;
    this.devices = new Devices({ camera: format, microphone: { id: microphone }, screen: { ...format, withSound: microphone !== NONE } }, `publish:${room}`);
    this.devices.addEventListener('change', () => this.#settle());
  }

  /** Opens the first devices. A screen waits for start(), because browsers require that click. */
  open() {
    return this.kind === 'camera' ? this.devices.open('camera', 'microphone') : this.devices.open('microphone');
  }

  /** The device whose setting has the size and the frame rate. */
  get video() {
    return this.kind === 'screen' ? this.devices.screen : this.devices.camera;
  }

  /** A screen's own sound takes the place of the microphone. */
  get sound() {
    return this.devices.screen.sound ?? this.devices.microphone.track;
  }

  get isMuted() {
    return this.devices.isPaused('microphone');
  }

  get isHidden() {
    return this.devices.isPaused('camera');
  }

  /** Whether a session can start, if need be after the user has chosen a screen. */
  get isReady() {
    if (this.kind === 'none') return this.sound !== null;
    return this.kind === 'screen' || this.isHidden || this.video.track !== null;
  }

  /** @param {boolean} hidden */
  hide(hidden) {
    this.devices.setPaused('screen', hidden);
    this.devices.setPaused('camera', hidden);
  }

  /**
   * Changes the picture. The old one stays until the new one has opened.
   * @param {Kind} kind @param {boolean} needsPicture false changes at once, and leaves a screen unopened
   * @returns {Promise<boolean>} false after a failure or a later change
   */
  async switchTo(kind, needsPicture) {
    const { devices } = this;
    const { width, height, fps } = this.video.setting;
    const next = kind === 'screen' ? devices.screen : devices.camera;
    this.#target = null;
    devices.release(...PICTURES.filter((name) => name !== this.kind)); // an earlier switch may still wait for it
    next.setting = { ...next.setting, width, height, fps };
    if (!needsPicture || kind === 'none') {
      this.#commit(kind);
      return kind !== 'camera' || devices.open(kind);
    }
    const opened = devices.open(kind);
    this.#target = kind;
    this.#settle();
    return opened;
  }

  /** @param {string} id a microphone, which also replaces a screen's sound */
  chooseMicrophone(id) {
    this.devices.screen.setting.withSound = id !== NONE;
    this.devices.screen.stopSound();
    this.devices.choose('microphone', { id });
  }

  /** @param {Kind} kind */
  #commit(kind) {
    this.kind = kind;
    this.devices.release(...PICTURES.filter((name) => name !== kind));
  }

  /** Completes a switch whose request has ended, and keeps the microphone open only while it is sent. */
  #settle() {
    const { devices } = this;
    const target = this.#target;
    if (target && !devices[target].requested) {
      this.#target = null;
      if (devices[target].track || (target === 'camera' && this.isHidden)) this.#commit(target);
      else devices.retire(target);
    }
    const { sound } = devices.screen;
    if (sound) sound.enabled = !this.isMuted;
    if (sound && devices.isInUse('microphone')) devices.release('microphone');
    else if (!sound && !devices.isInUse('microphone')) devices.open('microphone');
  }
}
