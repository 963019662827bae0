/**
 * The one owner of a page's camera, microphone and screen. A page asks it for changes, and draws only what it holds.
 * @module
 */
/** @import { DeviceName, Setting } from './capture.js' */
import { NONE, capture } from './capture.js';
import { TabValue } from './credentials.js';
import { Device } from './device.js';
import { BlackVideo, RepeatedVideo } from './filler.js';

/** Devices fires "change" after every change of its state. */
export class Devices extends EventTarget {
  /** @type {Set<DeviceName>} those between open() and release() */
  #inUse = new Set();
  /** @type {Set<string>} */
  #paused;
  #stored;
  /** @type {Record<string, Setting | null> | null} the two halves of one open request; a camera that hangs holds up the microphone */
  #joint = null;
  /** @type {BlackVideo | null} */
  #black = null;
  /** @type {RepeatedVideo | null} */
  #repeated = null;
  /** @type {MediaTrackSettings | null} of the last picture, so that black does not change the size */
  #lastPicture = null;
  /** @type {MediaDeviceInfo[]} Browsers provide IDs and labels only after the user has granted access. */
  available = [];

  /** @param {Record<DeviceName, Setting>} settings @param {string} scope names the page, whose pauses outlast a reload */
  constructor({ camera, microphone, screen }, scope) {
    super();
    const onChange = () => this.#onChange();
    this.camera = new Device('camera', camera, onChange);
    this.microphone = new Device('microphone', microphone, onChange);
    this.screen = new Device('screen', screen, onChange);
    this.#stored = new TabValue(`sluice.paused:${scope}`);
    this.#paused = new Set(this.#stored.value.split(' ').filter(Boolean));
    navigator.mediaDevices?.addEventListener?.('devicechange', () => this.#list());
  }

  /** Reports whether the user has muted a microphone, stopped a camera or hidden a screen. @param {DeviceName} name */
  isPaused(name) {
    return this.#paused.has(name);
  }

  /** @param {DeviceName} name */
  isInUse(name) {
    return this.#inUse.has(name);
  }

  /** Reports whether a device supplies its picture or sound. @param {DeviceName} name */
  isOn(name) {
    return this[name].track !== null && !this.isPaused(name);
  }

  /**
   * Puts devices into use, and opens those that need it.
   * @param {...DeviceName} names @returns {Promise<boolean>} whether all have opened
   */
  async open(...names) {
    for (const name of names) this.#inUse.add(name);
    const closed = names.map((name) => this[name]).filter(({ name, track, setting }) => !track && this.#needsTrack(name, setting));
    const together = closed.length > 1 ? capture(Object.fromEntries(closed.map(({ name, setting }) => [name, setting]))) : undefined;
    together?.finally(() => { this.#joint = null; }).catch(() => {}); // the devices report a failure
    const results = closed.map((device) => device.open(device.setting, together));
    if (together) this.#joint = { camera: this.camera.requested, microphone: this.microphone.requested };
    this.#onChange();
    return this.#listAfter(results);
  }

  /**
   * Changes a device's setting. One that is not in use only remembers it.
   * @param {DeviceName} name @param {Partial<Setting>} change @returns {Promise<boolean>} false after a failure or a later change
   */
  async choose(name, change) {
    const device = this[name];
    const setting = { ...(device.requested ?? device.setting), ...change };
    for (const other of [this.camera, this.screen]) if (!this.#inUse.has(other.name)) other.cancel(); // its failure would hide a new one
    if (name === 'screen' && device.track) {
      await device.adjust(setting);
      return device.setting === setting;
    }
    if (name !== 'screen' && this.#needsTrack(name, setting)) return this.#listAfter([device.open(setting)]);
    device.release();
    device.setting = setting;
    this.#onChange();
    return true;
  }

  /**
   * Pauses a device, or resumes it. A camera is released meanwhile. A microphone stays open and sends silence, and
   * a screen stays open because only the user can choose it again.
   * @param {DeviceName} name @param {boolean} paused
   */
  setPaused(name, paused) {
    if (paused) this.#paused.add(name);
    else this.#paused.delete(name);
    this.#stored.value = [...this.#paused].join(' ');
    if (paused && name === 'camera') this.camera.release();
    const reopens = !paused && name !== 'screen' && this.#inUse.has(name) && !this[name].requested;
    if (reopens) this.open(name);
    else this.#onChange();
  }

  /** Takes devices out of use. @param {...DeviceName} names */
  release(...names) {
    for (const name of names) {
      this.#inUse.delete(name);
      this[name].release();
    }
    this.#onChange();
  }

  /** Takes a device that has not opened out of use, and keeps its failure for display. @param {DeviceName} name */
  retire(name) {
    this.#inUse.delete(name);
  }

  /** Releases everything. */
  close() {
    this.release('camera', 'microphone', 'screen');
    this.#black?.stop();
    this.#black = null;
  }

  /**
   * Returns the video to send for a device. That is black while the device gives none, because viewers and recordings
   * would keep its last picture, and the gateway would report missing video.
   * @param {'camera' | 'screen'} name @returns {MediaStreamTrack}
   */
  picture(name) {
    const { track, setting } = this[name];
    if (track && !this.isPaused(name)) {
      this.#black?.stop();
      this.#black = null;
      this.#lastPicture = track.getSettings();
      return (name === 'screen' && this.#repeated?.track) || track;
    }
    this.#black ??= new BlackVideo(this.#lastPicture?.width ?? setting.width, this.#lastPicture?.height ?? setting.height);
    return this.#black.track;
  }

  /** The screen's video for a publication of its own, or null. */
  get screenVideo() {
    return this.#repeated?.track ?? null;
  }

  /** @param {DeviceName} name @param {Setting} setting */
  #needsTrack(name, setting) {
    const isStopped = name === 'camera' && this.isPaused(name);
    return this.#inUse.has(name) && setting.id !== NONE && !isStopped;
  }

  /** @param {Promise<boolean>[]} requests */
  async #listAfter(requests) {
    const results = await Promise.all(requests);
    this.#list();
    return !results.includes(false);
  }

  async #list() {
    const all = await navigator.mediaDevices?.enumerateDevices().catch(() => []) ?? [];
    this.available = all.filter(({ deviceId }) => !['', 'default', 'communications'].includes(deviceId));
    this.#onChange();
  }

  #onChange() {
    const { camera, microphone, screen } = this;
    const waitsInVain = this.#joint && camera.requested !== this.#joint.camera && microphone.requested === this.#joint.microphone;
    if (waitsInVain && microphone.requested) {
      this.#joint = null;
      microphone.open(microphone.requested);
    }
    if (microphone.track) microphone.track.enabled = !this.isPaused('microphone');
    if ((this.#repeated?.source ?? null) !== screen.track) {
      this.#repeated?.stop();
      this.#repeated = screen.track && new RepeatedVideo(screen.track, () => this.#onChange());
    }
    this.dispatchEvent(new Event('change'));
  }
}
