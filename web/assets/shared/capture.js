/**
 * Asks the browser for a camera, a microphone or a screen, and explains its refusals.
 * @module
 */
/** @import { Notice } from '../client/problem.js' */

/** @typedef {'camera' | 'microphone' | 'screen'} DeviceName */

/**
 * @typedef {object} Setting
 * @property {string} id of a camera or microphone: '' for the browser's choice, or NONE
 * @property {number} [width] pixels
 * @property {number} [height] pixels
 * @property {number} [fps]
 * @property {boolean} [withSound] offer to share a screen's sound
 */

/** The ID that means no device. */
export const NONE = 'off';

export const canShareScreen = () => Boolean(navigator.mediaDevices?.getDisplayMedia);

/** @param {Setting} setting @returns {MediaTrackConstraints} */
export const screenConstraints = ({ width, height, fps }) => ({ frameRate: { ideal: fps }, width: { max: width }, height: { max: height } });

/** @param {Setting} setting @returns {MediaTrackConstraints} */
const withID = ({ id }) => (id ? { deviceId: { exact: id } } : {});

/**
 * Opens a screen, or else a camera and a microphone with one question to the user.
 * @param {Partial<Record<DeviceName, Setting>>} settings @returns {Promise<MediaStream>}
 */
export async function capture({ camera, microphone, screen }) {
  const stream = screen
    ? await navigator.mediaDevices.getDisplayMedia({ video: screenConstraints(screen), audio: Boolean(screen.withSound) })
    : await navigator.mediaDevices.getUserMedia({
      video: camera ? { ...withID(camera), width: { ideal: camera.width }, height: { ideal: camera.height }, frameRate: { ideal: camera.fps } } : false,
      audio: microphone ? withID(microphone) : false,
    });
  // A screen keeps its text sharp by dropping frames rather than resolution.
  for (const track of stream.getVideoTracks()) track.contentHint = screen ? 'detail' : 'motion';
  return stream;
}

/** Reports whether a device opens without a question. @param {DeviceName} name */
export async function isAllowed(name) {
  const permission = await navigator.permissions?.query({ name: /** @type {PermissionName} */ (name) }).catch(() => null);
  return permission?.state === 'granted';
}

/** @param {unknown} error */
export const errorName = (error) => /** @type {Partial<Error> | null} */ (error)?.name ?? '';

/** @param {unknown} error */
export const isMissing = (error) => ['NotFoundError', 'OverconstrainedError'].includes(errorName(error));

/** @param {unknown} error of capture @param {DeviceName} name @returns {Notice} */
export function noticeForCapture(error, name) {
  if (!navigator.mediaDevices) {
    return {
      title: 'This address is not secure.',
      detail: 'Browsers allow camera, microphone and screen access only over https or on localhost.',
      next: 'Open this page with https, or publish with OBS or ffmpeg. The operator can set --tls-cert and --tls-key, or use a TLS proxy.',
    };
  }
  if (name === 'screen' && !canShareScreen()) return { title: 'This browser cannot share its screen.', detail: '', next: 'Choose the camera, or use a computer.' };
  if (isMissing(error)) return { title: `The ${name} was not found.`, detail: '', next: 'Plug it in and try again, or choose another.' };
  switch (errorName(error)) {
    case 'NotAllowedError':
      if (name === 'screen' && /system/i.test(String(error))) {
        return { title: 'The system does not allow sharing the screen.', detail: '', next: 'Allow screen recording for this browser in the system’s settings, then try again.' };
      }
      if (name === 'screen') return { title: 'No screen was chosen.', detail: '', next: '' };
      return { title: `The ${name} is not allowed.`, detail: 'Access was denied by you or by a browser or system setting.', next: 'Allow it with the icon beside the address, then try again.' };
    case 'NotReadableError':
    case 'AbortError':
      return { title: `The ${name} does not start.`, detail: 'Another program may be using it.', next: 'Close that program and try again.' };
    case 'InvalidStateError':
      return { title: 'Ready to share.', detail: 'Browsers share a screen only after a click.', next: '' };
    default:
      return { title: `The ${name} does not start.`, detail: error instanceof Error ? error.message : String(error), next: '' };
  }
}

/** @param {DeviceName} name @returns {Notice} */
export function noticeForEnded(name) {
  if (name === 'screen') return { title: 'The screen is no longer shared.', detail: '', next: '' };
  return { title: `The ${name} was disconnected.`, detail: '', next: 'Plug it in and try again, or choose another.' };
}
