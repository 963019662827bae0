/**
 * The user's camera and microphone in a call: device selection, muting and capture errors.
 * @module
 */
import { INSECURE, canCapture, changeCapture, noticeForCapture } from '../client/publisher/capture.js';

const STORAGE_KEY = 'sluice.meet';
/** The device ID that means no device. */
export const NONE = 'off';

/**
 * @typedef {object} Choice the settings saved between calls
 * @property {string} name
 * @property {string} camera device id, "" for the default one, NONE for none
 * @property {string} microphone
 * @property {string} speaker "" for the default one
 */

/** @returns {Choice} */
export function loadChoice() {
  const choice = { name: '', camera: '', microphone: '', speaker: '' };
  try {
    const stored = JSON.parse(localStorage.getItem(STORAGE_KEY) ?? '{}');
    for (const key of /** @type {(keyof Choice)[]} */ (Object.keys(choice))) if (typeof stored?.[key] === 'string') choice[key] = stored[key];
  } catch {
    // Storage may be blocked or hold invalid data.
  }
  return choice;
}

/** @param {Partial<Choice>} change */
export function saveChoice(change) {
  try {
    localStorage.setItem(STORAGE_KEY, JSON.stringify({ ...loadChoice(), ...change }));
  } catch {
    // Without storage, the user chooses again next time.
  }
}

/**
 * Returns the capture options to try in order, falling back when the requested devices are missing.
 * @param {import('../client/publisher/capture.js').CaptureOptions} options
 * @returns {import('../client/publisher/capture.js').CaptureOptions[]}
 */
export function captureFallbacks(options) {
  const list = [options];
  if (options.cameraId || options.microphoneId) list.push({ ...options, cameraId: '', microphoneId: '' });
  if (options.source === 'camera' && options.audio) list.push({ ...options, source: 'none', cameraId: '' }, { ...options, audio: false, microphoneId: '' });
  return list;
}

/** Media fires "change" when the stream, a mute state or the error notice changes. */
export class Media extends EventTarget {
  #size;
  #generation = 0; // identifies the latest open() call
  stream = new MediaStream();
  /** @type {import('../client/problem.js').Notice | null} why a device is unavailable */
  notice = null;
  microphone = true;
  camera = true;
  /** Whether a capture request is pending. */
  busy = false;

  /** @param {{width: number, height: number, fps: number}} size */
  constructor(size) {
    super();
    this.#size = size;
  }

  /** @param {'audio' | 'video'} kind @returns {MediaStreamTrack | undefined} */
  track(kind) {
    return this.stream.getTracks().find((track) => track.kind === kind && track.readyState === 'live');
  }

  /**
   * Opens the chosen devices and closes the previous ones.
   * @param {Choice} choice
   */
  async open(choice) {
    const generation = ++this.#generation;
    /** @type {import('../client/publisher/capture.js').CaptureOptions} */
    const options = {
      ...this.#size,
      source: choice.camera === NONE ? 'none' : 'camera',
      audio: choice.microphone !== NONE,
      cameraId: choice.camera === NONE ? '' : choice.camera,
      microphoneId: choice.microphone === NONE ? '' : choice.microphone,
    };
    this.busy = true;
    this.dispatchEvent(new Event('change'));
    const { stream, notice } = await captureWithFallback(options, this.stream);
    if (generation !== this.#generation) { // superseded by a later call
      for (const track of stream.getTracks()) track.stop();
      return;
    }
    for (const track of this.stream.getTracks()) track.stop();
    this.busy = false;
    this.notice = notice;
    this.stream = stream;
    for (const track of stream.getTracks()) {
      track.addEventListener('ended', () => this.#onEnded(track));
    }
    this.#apply();
  }

  /** Handles an unplugged device. @param {MediaStreamTrack} track */
  #onEnded(track) {
    if (!this.stream.getTracks().includes(track)) return;
    this.stream.removeTrack(track);
    this.notice = {
      title: track.kind === 'video' ? 'The camera was disconnected.' : 'The microphone was disconnected.', detail: '', next: 'Plug it in and choose it again.',
    };
    this.dispatchEvent(new Event('change'));
  }

  /** @param {'microphone' | 'camera'} which @param {boolean} on */
  switch(which, on) {
    this[which] = on;
    this.#apply();
  }

  #apply() {
    for (const track of this.stream.getTracks()) track.enabled = track.kind === 'audio' ? this.microphone : this.camera;
    this.dispatchEvent(new Event('change'));
  }

  close() {
    this.#generation++;
    this.busy = false;
    for (const track of this.stream.getTracks()) track.stop();
    this.stream = new MediaStream();
  }
}

/**
 * @param {import('../client/publisher/capture.js').CaptureOptions} options @param {MediaStream} current
 * @returns {Promise<{stream: MediaStream, notice: import('../client/problem.js').Notice | null}>} the available tracks, and a notice
 *     if any are missing
 */
async function captureWithFallback(options, current) {
  if (options.source === 'none' && !options.audio) return { stream: new MediaStream(), notice: null };
  if (!canCapture()) return { stream: new MediaStream(), notice: INSECURE };
  let notice = null;
  for (const attempt of captureFallbacks(options)) {
    try {
      const { stream, error } = await changeCapture(attempt, current);
      return { stream, notice: notice ?? (error ? noticeForCapture(error, options.source) : null) };
    } catch (error) {
      notice ??= noticeForCapture(error, options.source);
      const absent = error instanceof Error && ['NotFoundError', 'OverconstrainedError', 'NotReadableError'].includes(error.name);
      if (!absent) break; // do not prompt again after the user denied access
    }
  }
  return { stream: new MediaStream(), notice };
}

/**
 * Returns the devices by kind. Browsers provide labels only after the user has granted access.
 * @returns {Promise<Record<'videoinput' | 'audioinput' | 'audiooutput', {id: string, label: string}[]>>}
 */
export async function devices() {
  /** @type {Record<MediaDeviceKind, {id: string, label: string}[]>} */
  const found = { videoinput: [], audioinput: [], audiooutput: [] };
  const all = await navigator.mediaDevices?.enumerateDevices().catch(() => []) ?? [];
  for (const { kind, deviceId, label } of all) {
    if (deviceId && deviceId !== 'default' && deviceId !== 'communications') found[kind]?.push({ id: deviceId, label });
  }
  return found;
}

/** @returns {boolean} whether this browser lets a page choose the speaker */
export const canChooseSpeaker = () => 'setSinkId' in HTMLMediaElement.prototype;
