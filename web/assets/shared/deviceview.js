/**
 * Draws what Devices holds: its menus, a preview and the sound level.
 * @module
 */
import { LevelMeter } from '../client/levelmeter.js';
import { NONE } from './capture.js';
import { $ } from './ui.js';

const LEVEL_MS = 66;
const KINDS = { camera: 'videoinput', microphone: 'audioinput', speaker: 'audiooutput' };

/**
 * Fills a menu of devices. It leaves unchanged options alone, because the menu may be open.
 * @param {keyof typeof KINDS} name also the menu's ID @param {MediaDeviceInfo[]} available @param {string} chosen
 * @param {Record<string, string>} [others] the labels of further options, by value
 */
export function drawDeviceMenu(name, available, chosen, others = { [NONE]: `No ${name}` }) {
  const menu = $(name, HTMLSelectElement);
  const options = new Map([['', `Default ${name}`]]);
  for (const { kind, deviceId, label } of available) {
    if (kind === KINDS[name]) options.set(deviceId, label || `${name} ${options.size}`);
  }
  for (const [value, label] of Object.entries(others)) options.set(value, label);
  if (!options.has(chosen)) options.set(chosen, `Last used ${name}`);
  const drawn = JSON.stringify([...options]);
  if (menu.dataset.drawn !== drawn) menu.replaceChildren(...[...options].map(([value, label]) => new Option(label, value)));
  menu.dataset.drawn = drawn;
  menu.value = chosen;
}

/** @param {HTMLVideoElement} video @param {MediaStreamTrack | null} track */
export function drawPreview(video, track) {
  const shown = /** @type {MediaStream | null} */ (video.srcObject)?.getVideoTracks()[0] ?? null;
  if (shown === track) return;
  video.muted = true;
  video.srcObject = track && new MediaStream([track]); // an element that waits on an empty stream blocks the page's load event
  if (track) video.play().catch(() => {}); // muted video plays without a user gesture
}

/** Keeps the page's level meter current. @param {() => MediaStreamTrack | null} trackToMeasure */
export function followLevel(trackToMeasure) {
  const meter = new LevelMeter();
  /** @type {MediaStreamTrack | null} */
  let measured = null;
  setInterval(() => {
    const track = trackToMeasure();
    if (!track && !measured) return;
    if (!track) meter.close();
    else if (track !== measured) meter.listen(new MediaStream([track]));
    measured = track;
    if (document.hidden) return;
    const value = meter.now();
    $('level').style.clipPath = `inset(0 ${(100 - 100 * value).toFixed(1)}% 0 0)`;
    $('meter').setAttribute('aria-valuenow', String(Math.round(value * 100)));
  }, LEVEL_MS);
}

/** @param {...(MediaStreamTrack | null)} tracks */
export const streamOf = (...tracks) => new MediaStream(tracks.filter((track) => track !== null));
