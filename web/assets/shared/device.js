/**
 * One camera, microphone or screen.
 * @module
 */
/** @import { DeviceName, Setting } from './capture.js' */
import { capture, errorName, isAllowed, isMissing, noticeForCapture, noticeForEnded, screenConstraints } from './capture.js';

/**
 * Device holds at most one track. A request may fail or never end, so its setting changes only together with the track,
 * and the result of a request that another has replaced is stopped at once.
 */
export class Device {
  #onChange;
  /** @type {string | null} the ID of what was open before the current request, to return to if that fails */
  #previousID = null;
  /** @type {MediaStreamTrack | null} */
  track = null;
  /** @type {MediaStreamTrack | null} a screen's own sound */
  sound = null;
  /** @type {Setting | null} the request that is under way */
  requested = null;
  /** @type {{notice: import('../client/problem.js').Notice, setting: Setting, cause: string} | null} why the last request or track has ended */
  failure = null;

  /** @param {DeviceName} name @param {Setting} setting that of the track, or else of the next one @param {() => void} onChange */
  constructor(name, setting, onChange) {
    this.name = name;
    this.setting = setting;
    this.#onChange = onChange;
  }

  /**
   * Replaces the track. After a failure, the device has its previous one, or one like it.
   * @param {Setting} setting @param {Promise<MediaStream>} [together] a request that also opens another device
   * @returns {Promise<boolean>} whether the device now has that setting
   */
  async open(setting, together) {
    const request = { ...setting };
    this.requested = request;
    this.failure = null;
    if (this.name === 'camera' && request.id === this.setting.id) this.#stop(); // an open camera keeps its format
    this.#onChange();
    try {
      return this.#install(request, await this.#capture(request, together), request);
    } catch (error) {
      await this.#recover(request, error);
      return false;
    }
  }

  /** Changes the size and frame rate of an open screen, without asking the user again. @param {Setting} setting */
  async adjust(setting) {
    const { track } = this;
    try {
      await track?.applyConstraints(screenConstraints(setting));
      if (track === this.track) this.setting = setting;
    } catch (error) {
      if (track === this.track) this.failure = { notice: { title: 'The screen keeps its format.', detail: String(error), next: '' }, setting, cause: errorName(error) };
    }
    this.#onChange();
  }

  /** Abandons the request that is under way, and forgets the last failure. */
  cancel() {
    this.requested = null;
    this.failure = null;
  }

  /** Stops the track too. The caller reports the change. */
  release() {
    this.cancel();
    this.#stop();
    this.#previousID = null;
  }

  stopSound() {
    this.sound?.stop();
    this.sound = null;
  }

  #stop() {
    this.track?.stop();
    this.track = null;
    this.stopSound();
  }

  /** @param {Setting} request @param {Promise<MediaStream>} [together] */
  async #capture(request, together) {
    try {
      return await (together ?? capture({ [this.name]: request }));
    } catch (error) {
      // The other device may be at fault. After a denial, the user is not asked again.
      const mayWorkAlone = together && (errorName(error) !== 'NotAllowedError' || await isAllowed(this.name));
      // Many Android phones refuse a second camera.
      const mayNeedRelease = errorName(error) === 'NotReadableError' && this.track && this.name !== 'screen';
      if (this.requested !== request || !(mayWorkAlone || mayNeedRelease)) throw error;
      this.#stop();
      this.#onChange();
      return capture({ [this.name]: request });
    }
  }

  /** Returns to the previous device, or takes the default one in place of one that is gone. @param {Setting} request @param {unknown} error */
  async #recover(request, error) {
    if (this.requested !== request) return;
    const previousID = this.track || this.name === 'screen' ? null : this.#previousID;
    const takesDefault = !this.track && previousID === null && request.id !== '' && isMissing(error);
    const setting = takesDefault ? { ...request, id: '' } : this.setting;
    const stream = previousID !== null || takesDefault ? await capture({ [this.name]: { ...setting, id: previousID ?? '' } }).catch(() => null) : null;
    if (this.requested === request && !(stream && takesDefault)) {
      this.failure = { notice: noticeForCapture(error, this.name), setting: request, cause: errorName(error) };
    }
    if (stream) this.#install(request, stream, setting);
    if (this.requested !== request) return;
    this.requested = null;
    this.#onChange();
  }

  /** @param {Setting} request @param {MediaStream} stream @param {Setting} setting @returns {boolean} false if the request is outdated */
  #install(request, stream, setting) {
    const [track] = this.name === 'microphone' ? stream.getAudioTracks() : stream.getVideoTracks();
    const [sound = null] = this.name === 'screen' ? stream.getAudioTracks() : [];
    if (this.requested !== request) {
      track.stop();
      sound?.stop();
      return false;
    }
    this.#stop();
    this.track = track;
    this.sound = sound;
    this.setting = setting;
    this.requested = null;
    this.#previousID = track.getSettings().deviceId ?? setting.id;
    track.addEventListener('ended', () => this.#onEnded(track));
    this.#onChange();
    return true;
  }

  /** Handles an unplugged device, and the browser's own button that stops sharing. @param {MediaStreamTrack} track */
  #onEnded(track) {
    if (track !== this.track) return;
    this.#stop();
    if (!this.requested || this.name === 'screen') { // iOS ends a camera when another opens
      this.#previousID = null;
      this.failure = { notice: noticeForEnded(this.name), setting: this.setting, cause: 'ended' };
    }
    this.#onChange();
  }
}
