/**
 * The buttons of the camera and the microphone, in the lobby and in the call.
 * @module
 */
/** @import { Devices } from '../shared/devices.js' */
import { NONE } from '../shared/capture.js';
import { $, $button, find, setText } from '../shared/ui.js';

export const OWN_DEVICES = /** @type {const} */ (['camera', 'microphone']);

/** @typedef {(typeof OWN_DEVICES)[number]} OwnDevice */

/** Reports whether a device is on, or will be once it has opened. @param {Devices} devices @param {OwnDevice} name */
const isSwitchedOn = (devices, name) => !devices.isPaused(name) && Boolean(devices[name].track ?? devices[name].requested);

/** @param {Devices} devices @param {OwnDevice} name */
export const toggle = (devices, name) => devices.setPaused(name, isSwitchedOn(devices, name));

/** @param {Devices} devices */
export const failedDevice = ({ camera, microphone }) => [camera, microphone].find(({ failure }) => failure);

/** Repeats the requests that have failed. @param {Devices} devices */
export function retryDevice(devices) {
  for (const name of OWN_DEVICES) {
    const { failure } = devices[name];
    if (failure) devices.choose(name, failure.setting);
  }
}

/** @param {string} id @param {Devices} devices @param {OwnDevice} name */
export function drawSwitch(id, devices, name) {
  const [stop, start] = name === 'camera' ? ['Stop camera', 'Start camera'] : ['Mute', 'Unmute'];
  if (devices[name].setting.id === NONE || !navigator.mediaDevices) drawButton(id, false, `No ${name}`, true);
  else drawButton(id, devices.isOn(name), isSwitchedOn(devices, name) ? stop : start);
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
