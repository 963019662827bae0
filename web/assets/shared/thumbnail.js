/**
 * The thumbnail of a recording.
 * @module
 */
import { localFileURL } from './recordingformat.js';
import { show } from './ui.js';

/**
 * Shows the image if the recording has a thumbnail that loads.
 * @param {HTMLImageElement} image @param {string} base @param {import('../../types/api.js').Recording} recording
 */
export function drawThumbnail(image, base, recording) {
  const url = recording.parts.find((part) => part.thumbnail_url)?.thumbnail_url;
  if (!url || image.src === localFileURL(base, url)) return;
  image.onerror = () => show(image, false);
  image.src = localFileURL(base, url);
  show(image, true);
}
