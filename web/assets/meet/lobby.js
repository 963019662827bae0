/**
 * The lobby before a call: name, device selection and a preview of the user's media.
 * @module
 */
import { NONE } from '../shared/capture.js';
import { drawDeviceMenu, drawPreview, followLevel } from '../shared/deviceview.js';
import { noticeText } from '../shared/refusals.js';
import { $, $input, $select, setText, show, writeNotice } from '../shared/ui.js';
import { loadChoice, saveChoice } from './choice.js';
import { NOUN } from './notices.js';
import { OWN_DEVICES, drawSwitch, failedDevice, retryDevice, toggle } from './switches.js';

/** Lobby manages the device fields and the preview. The call's device dialog reuses the same fields. */
export class Lobby {
  #devices;
  /** @type {string | undefined} the name from the link or the token */
  #givenName;
  #isNameEdited = false;
  /** The ID of the chosen speaker, or '' for the default one. */
  speaker;

  /**
   * @param {import('../shared/devices.js').Devices} devices
   * @param {URLSearchParams} query ?name=
   * @param {(speaker: string) => void} onSpeaker called when the user selects another speaker
   */
  constructor(devices, query, onSpeaker) {
    this.#devices = devices;
    const saved = loadChoice();
    this.speaker = saved.speaker;
    this.#givenName = query.get('name')?.trim();
    $input('name').value = this.#givenName ?? saved.name;
    $('name').addEventListener('input', () => { this.#isNameEdited = true; });
    for (const name of OWN_DEVICES) {
      $(name).addEventListener('change', async () => {
        const id = $select(name).value;
        if (await devices.choose(name, { id })) saveChoice({ [name]: id }); // the other fields may come from the link
      });
      $(`lobby-${name}`).addEventListener('click', () => toggle(devices, name));
    }
    $('speaker').addEventListener('change', () => {
      this.speaker = $select('speaker').value;
      saveChoice({ speaker: this.speaker });
      onSpeaker(this.speaker);
    });
    for (const id of ['retry-media', 'retry-device']) $(id).addEventListener('click', () => retryDevice(devices));
    devices.addEventListener('change', () => this.#draw());
    followLevel(() => ($('lobby').hidden ? null : devices.microphone.track)); // a call has its own meter
    this.#draw();
  }

  get name() {
    return $input('name').value.trim();
  }

  /** Fills in the display name of the user's token, unless the link or the user has given one. @param {string} name */
  suggestName(name) {
    if (this.#givenName !== undefined || this.#isNameEdited) return;
    this.#givenName = name;
    $input('name').value = name;
  }

  /** Saves the name for later calls, unless it came from the link or the token. */
  saveName() {
    if (this.name !== this.#givenName) saveChoice({ name: this.name });
  }

  #draw() {
    const devices = this.#devices;
    const { camera, microphone, available } = devices;
    for (const name of OWN_DEVICES) {
      drawDeviceMenu(name, available, devices[name].setting.id);
      drawSwitch(`lobby-${name}`, devices, name);
    }
    drawDeviceMenu('speaker', available, this.speaker, {});
    show($('speaker-field'), 'setSinkId' in HTMLMediaElement.prototype && available.some(({ kind }) => kind === 'audiooutput'));
    drawPreview($('preview', HTMLVideoElement), camera.track);
    const failure = failedDevice(devices)?.failure?.notice;
    const opening = [camera, microphone].find(({ requested }) => requested);
    const news = failure ?? (opening && { title: `Waiting for the ${opening.name}.`, next: 'Your browser may ask you first.' });
    const next = failure && !$('lobby').hidden ? `${failure.next} You can join without it.`.trim() : news?.next;
    show($('placeholder'), !camera.track);
    writeNotice('notice', news ? { ...news, next } : this.#placeholder());
    show($('retry-media'), Boolean(failure));
    show($('device-line'), Boolean(news && camera.track));
    writeNotice('device', news);
    show($('retry-device'), Boolean(failure));
    setText($('devices-words'), noticeText(news));
  }

  #placeholder() {
    const devices = this.#devices;
    const title = devices.camera.setting.id === NONE ? 'No camera' : 'Your camera is off.';
    if (devices.isOn('microphone')) return { title, detail: `In the ${NOUN}, the others will hear you and see your initials.` };
    return { title: 'Nothing is sent.', detail: `In the ${NOUN}, you will see and hear the others.` };
  }
}
