/**
 * Draws /publish from its source and its publisher. No handler draws anything itself.
 * @module
 */
/** @import { Notice } from '../client/problem.js' */
/** @import { Source } from './source.js' */
import { NONE } from '../shared/capture.js';
import { drawDeviceMenu, drawPreview } from '../shared/deviceview.js';
import { noticeText } from '../shared/refusals.js';
import { $, $button, $select, find, setText, show, writeNotice } from '../shared/ui.js';

/** The value of the microphone's menu while a screen's own sound is sent. */
export const SCREEN_SOUND = 'screen';

/** @type {Record<string, [string, string]>} */
const PILLS = {
  connecting: ['Connecting', 'quiet'],
  connected: ['On air', 'live'],
  interrupted: ['Interrupted', 'warn'],
  waiting: ['Waiting', 'warn'],
  retrying: ['Reconnecting', 'warn'],
  refused: ['Off air', 'bad'],
};

/** @type {unknown} the failure of a device that was last brought into view */
let shownFailure;

/**
 * @typedef {object} State
 * @property {Source} source
 * @property {string} phase of the publisher's connection
 * @property {boolean} isRunning whether a publisher sends or tries to
 * @property {boolean} sendsVideo whether it has a video track, if only a black one
 * @property {Partial<Notice> | null} warning about the connection
 */

/** Selects a value, adding it when the list lacks it. @param {HTMLSelectElement} select @param {string} value @param {string} text */
export function choose(select, value, text) {
  if (![...select.options].some((option) => option.value === value)) select.append(new Option(text, value));
  select.value = value;
}

/** Returns the device whose failure the page shows, if any. @param {Source} source */
export const failedDevice = ({ devices }) => [devices.screen, devices.camera, devices.microphone].find(({ failure }) => failure);

/** @param {State} state */
export function draw(state) {
  const { source, phase, isRunning, warning } = state;
  const [text, tone] = PILLS[phase] ?? ['Off air', 'quiet'];
  document.body.dataset.phase = phase;
  $('pill').dataset.tone = tone;
  setText($('state'), text);
  const hadFocus = [$('start'), $('stop')].some((button) => button === document.activeElement);
  show($('start'), !isRunning);
  show($('stop'), isRunning);
  $button('start').disabled = !source.isReady;
  if (hadFocus) $(isRunning ? 'stop' : 'start').focus();
  setText($('start'), source.kind === 'screen' && !source.video.track ? 'Choose a screen and go live' : 'Go live');
  show($('live-badge'), phase === 'connected');
  for (const id of ['codec', 'simulcast', 'publication', 'token']) $(id).toggleAttribute('disabled', isRunning);
  show($('trouble'), warning !== null);
  show($('enter-token'), Boolean(warning?.askToken));
  writeNotice('trouble', warning);
  drawSettings(source);
  drawSwitch('mute-mic', source.isMuted, source.sound ? 'Mute' : 'No microphone', source.sound !== null);
  drawSwitch('mute-cam', source.isHidden, source.kind === 'none' ? 'No picture' : 'Hide picture', source.kind !== 'none');
  const notice = drawPicture(state);
  setText($('announce'), noticeText(warning ?? notice) || text);
}

/** @param {Source} source */
function drawSettings({ kind, video, devices: { camera, microphone, screen, available } }) {
  const { width, height, fps } = video.setting;
  find($('source'), `input[value=${kind}]`, HTMLInputElement).checked = true;
  show($('camera-field'), kind === 'camera');
  drawDeviceMenu('camera', available, camera.setting.id, {});
  drawDeviceMenu('microphone', available, screen.sound ? SCREEN_SOUND : microphone.setting.id, { ...(screen.sound && { [SCREEN_SOUND]: 'Sound of the screen' }), [NONE]: 'No sound' });
  choose($select('size'), `${width}x${height}`, `${width} × ${height}`);
  choose($select('fps'), String(fps), `${fps} fps`);
}

/** @param {string} id @param {boolean} pressed @param {string} label @param {boolean} enabled */
function drawSwitch(id, pressed, label, enabled) {
  $(id).ariaPressed = String(pressed);
  $button(id).disabled = !enabled;
  setText(find($(id), '.label'), label);
}

/**
 * Draws the preview, and the news of the devices. Nothing covers a picture that is sent.
 * @param {State} state @returns {Partial<Notice> | null} what needs the user's attention
 */
function drawPicture(state) {
  const { source } = state;
  const { camera, microphone, screen } = source.devices;
  const track = source.kind === 'none' || source.isHidden ? null : source.video.track;
  const failed = failedDevice(source);
  const opening = [screen, camera, microphone].find(({ requested }) => requested);
  const news = failed?.failure?.notice ?? (opening ? { title: `Waiting for the ${opening.name}.`, next: 'Your browser may ask you first.' } : null);
  const explainsPicture = !track && source.kind !== 'none' && (failed ?? opening) === source.video;
  drawPreview($('video', HTMLVideoElement), track);
  $('preview').dataset.kind = source.kind;
  show($('placeholder'), !track);
  writeNotice('notice', explainsPicture ? news : placeholderOf(state));
  const retryHadFocus = [$('retry-media'), $('retry-device')].some((button) => button === document.activeElement);
  if (retryHadFocus && !failed) $('mute-cam').focus();
  show($('retry-media'), explainsPicture && failed !== undefined);
  show($('device-line'), news !== null && !explainsPicture);
  writeNotice('device', explainsPicture ? null : news);
  show($('retry-device'), failed !== undefined);
  // On a phone, the settings are far below.
  if (failed && failed.failure !== shownFailure) $(explainsPicture ? 'placeholder' : 'device-line').scrollIntoView({ block: 'nearest' });
  shownFailure = failed?.failure;
  return failed ? news : null;
}

/** Says why there is no picture, if no device is at fault. @param {State} state @returns {Partial<Notice>} */
function placeholderOf({ source, sendsVideo }) {
  const black = 'Viewers see a black picture.';
  if (source.kind === 'none' && !source.sound) return { title: 'Nothing to send.', next: 'Choose a microphone or a picture.' };
  if (source.kind === 'none') return { title: 'Sound only', detail: sendsVideo ? black : 'No picture is sent.' };
  if (source.kind === 'screen' && !source.video.track) return { title: 'Share a screen, a window or a tab.', detail: 'You choose which one when you go live.' };
  if (source.isHidden) return { title: source.kind === 'camera' ? 'The camera is off.' : 'The screen is hidden.', detail: black };
  return { title: 'There is no picture.', detail: sendsVideo ? black : '', next: 'Choose a camera.' };
}
