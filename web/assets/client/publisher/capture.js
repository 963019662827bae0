/**
 * Camera, microphone and screen capture, and audio level metering.
 * @module
 */

/**
 * @typedef {object} CaptureOptions
 * @property {'camera' | 'screen' | 'none'} source
 * @property {boolean} audio
 * @property {string} cameraId "" for the browser's choice
 * @property {string} microphoneId "" for the browser's choice
 * @property {number} width pixels
 * @property {number} height pixels
 * @property {number} fps
 * @property {boolean} [voice] false: do not fall back to the microphone if the screen has no audio
 */

/** @returns {boolean} whether this page can request a camera or microphone */
export function canCapture() {
  return Boolean(window.isSecureContext && navigator.mediaDevices?.getUserMedia);
}

/** @returns {boolean} */
export function canShareScreen() {
  return Boolean(window.isSecureContext && navigator.mediaDevices?.getDisplayMedia);
}

/**
 * @param {CaptureOptions} options
 * @returns {Promise<MediaStream>} one video track and one audio track at most
 */
export async function capture(options) {
  return options.source === 'screen' ? captureScreen(options) : captureCamera(options);
}

/**
 * Like capture, while another stream is open. Many Android phones refuse a second camera, and iOS ends the first.
 * @param {CaptureOptions} options @param {MediaStream | null} current
 * @returns {Promise<{stream: MediaStream, error?: unknown}>} with an error, the stream has the previous camera again
 */
export async function changeCapture(options, current) {
  const camera = current?.getVideoTracks().find((track) => track.readyState === 'live' && track.contentHint === 'motion');
  if (!camera || options.source !== 'camera') return { stream: await capture(options) };
  const cameraId = camera.getSettings().deviceId ?? '';
  try {
    const stream = await capture(options).catch((error) => {
      if (error?.name !== 'NotReadableError') throw error;
      camera.stop();
      return capture(options);
    });
    return { stream };
  } catch (error) {
    if (camera.readyState === 'live') throw error;
    return { stream: await capture({ ...options, cameraId }), error };
  }
}

/** @param {CaptureOptions} options */
async function captureCamera(options) {
  const video = options.source === 'camera' && {
    width: { ideal: options.width },
    height: { ideal: options.height },
    frameRate: { ideal: options.fps },
    ...(options.cameraId ? { deviceId: { exact: options.cameraId } } : {}),
  };
  const stream = await navigator.mediaDevices.getUserMedia({ video, audio: options.audio && microphone(options) });
  for (const track of stream.getVideoTracks()) track.contentHint = 'motion';
  return stream;
}

/** @param {CaptureOptions} options */
async function captureScreen(options) {
  const stream = await navigator.mediaDevices.getDisplayMedia({
    video: { frameRate: { ideal: options.fps }, width: { max: options.width }, height: { max: options.height } },
    audio: options.audio,
  });
  // Keep text sharp by dropping frames rather than resolution.
  for (const track of stream.getVideoTracks()) track.contentHint = 'detail';
  // Use the screen's audio if the user shared it, and otherwise the microphone.
  if (options.audio && options.voice !== false && stream.getAudioTracks().length === 0) {
    try {
      const voice = await navigator.mediaDevices.getUserMedia({ audio: microphone(options) });
      for (const track of voice.getAudioTracks()) stream.addTrack(track);
    } catch {
      // Share the screen without audio; the page shows that there is none.
    }
  }
  return stream;
}

/** @param {CaptureOptions} options @returns {MediaTrackConstraints | true} */
function microphone(options) {
  return options.microphoneId ? { deviceId: { exact: options.microphoneId } } : true;
}

/**
 * Returns the notice for a capture error.
 * @param {unknown} error
 * @param {CaptureOptions['source']} source
 * @returns {import('../problem.js').Notice}
 */
export function noticeForCapture(error, source) {
  const device = source === 'screen' ? 'screen' : source === 'camera' ? 'camera or microphone' : 'microphone';
  switch (error instanceof Error ? error.name : '') {
    case 'NotAllowedError':
      return source === 'screen'
        ? { title: 'No screen was chosen.', detail: '', next: 'Press the button and choose a screen, a window or a tab.' }
        : {
          title: `The ${device} is not allowed.`,
          detail: 'Access was denied by you or by a browser or system setting.',
          next: 'Allow it with the icon beside the address, then try again.',
        };
    case 'NotFoundError':
    case 'OverconstrainedError':
      return { title: `No ${device} was found.`, detail: '', next: 'Plug one in, or choose another source.' };
    case 'NotReadableError':
    case 'AbortError':
      return { title: `The ${device} does not start.`, detail: 'Another program may be using it.', next: 'Close that program and try again.' };
    case 'InvalidStateError':
      return { title: 'Ready to share.', detail: 'Browsers share a screen only after a click.', next: 'Press the button and choose a screen, a window or a tab.' };
    default:
      return { title: `The ${device} does not start.`, detail: error instanceof Error ? error.message : String(error), next: '' };
  }
}

/** The notice for an insecure context, where browsers do not allow capture. */
export const INSECURE = {
  title: 'This address is not secure.',
  detail: 'Browsers allow camera, microphone and screen access only over https or on localhost.',
  next: 'Open this page with https, or publish with OBS or ffmpeg. The operator can set --tls-cert and --tls-key, or use a TLS proxy.',
};

/** LevelMeter measures the audio level of a stream. */
export class LevelMeter {
  /** @type {AudioContext | null} */
  #context = null;
  /** @type {AnalyserNode | null} */
  #analyser = null;
  /** @type {MediaStreamAudioSourceNode | null} */
  #source = null;
  #samples = new Float32Array(1024);

  /** @param {MediaStream | null} stream null, or a stream without audio, measures as silence */
  listen(stream) {
    this.#source?.disconnect();
    this.#source = null;
    if (!stream || stream.getAudioTracks().length === 0) return;
    this.#context ??= new AudioContext();
    this.#analyser ??= new AnalyserNode(this.#context, { fftSize: this.#samples.length });
    this.#source = this.#context.createMediaStreamSource(stream);
    this.#source.connect(this.#analyser);
  }

  /** Releases the audio device, until the next call of listen. */
  close() {
    this.listen(null);
    this.#context?.close();
    this.#context = this.#analyser = null;
  }

  /** @returns {number} the current level; 0 to 1 covers -60 dB to 0 dB */
  now() {
    if (!this.#source || !this.#analyser) return 0;
    if (this.#context?.state !== 'running') this.#context?.resume().catch(() => {}); // browsers allow it while the page captures, or after a click
    this.#analyser.getFloatTimeDomainData(this.#samples);
    const power = this.#samples.reduce((sum, sample) => sum + sample * sample, 0) / this.#samples.length;
    const decibels = 10 * Math.log10(power + 1e-9);
    return Math.min(1, Math.max(0, (decibels + 60) / 60));
  }
}
