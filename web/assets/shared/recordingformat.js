/**
 * Pure functions that format recordings, parts and gaps. Unknown states and reasons are shown by their names.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { msText, sizeText } from '../client/format.js';
import { count } from './widgets.js';

/** @type {Record<string, {text: string, tone: string}>} */
const STATES = {
  recording: { text: 'Recording', tone: 'live' },
  finishing: { text: 'Finishing', tone: 'warn' },
  ready: { text: 'Ready', tone: 'good' },
  uploading: { text: 'Uploading', tone: 'warn' },
  stored: { text: 'Stored', tone: 'good' },
  failed: { text: 'Failed', tone: 'bad' },
};

/** Gap reasons that leave a recording complete. @type {Record<string, string>} */
const HARMLESS = { muted: 'Muted', 'off-air': 'No publisher', paused: 'The publisher sent nothing', jump: 'Timestamps jumped' };

/** @type {Record<string, string>} */
const FAULTS = {
  loss: 'Media was lost or unusable',
  disk: 'The disk was too slow, or failed',
  killed: 'The node was killed',
  damaged: 'Damaged on the disk',
  moved: 'The room moved to another node',
  'no-keyframe': 'Waiting for a keyframe',
  'dropped-track': 'A further track was not recorded',
};

/** Messages for unintended end causes. @type {Record<string, string>} */
const CAUSES = {
  disk: 'It ended because the disk was nearly full, or failed.',
  'node-stopped': 'It ended because the node stopped.',
  'node-lost': 'It ended because the node failed.',
};

/** @param {...unknown} parts */
const joinParts = (...parts) => parts.filter(Boolean).join(' · ');

/** @param {number} ms @returns {string} "1:02" or "1:02:03", rounded down as players do */
export function clockText(ms) {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  const minutes = Math.floor(seconds / 60);
  /** @param {number} n */
  const pad = (n) => String(n % 60).padStart(2, '0');
  return minutes < 60 ? `${minutes}:${pad(seconds)}` : `${Math.floor(minutes / 60)}:${pad(minutes)}:${pad(seconds)}`;
}

/** @param {number} bytes */
export function bytesText(bytes) {
  if (bytes < 1024) return `${bytes} B`;
  const power = Math.min(4, Math.floor(Math.log2(bytes) / 10));
  const n = bytes / 1024 ** power;
  return `${n.toFixed(n < 10 ? 1 : 0)} ${'KMGT'[power - 1]}iB`;
}

const DATE_FORMAT = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium' });

/** @param {{started: string}} r */
export const startText = (r) => DATE_FORMAT.format(new Date(r.started));

/** @param {API.Recording} r @returns {{text: string, tone: string}} */
export const stateOf = (r) => STATES[r.state] ?? { text: r.state, tone: '' };

/** @param {API.Recording} r */
export const isRunning = (r) => r.state === 'recording';

/** @param {API.Recording} r */
export const hasFiles = (r) => ['ready', 'uploading', 'stored'].includes(r.state);

/** @param {API.Recording} r @returns {string} "" until the files exist */
export function completenessText(r) {
  if (!hasFiles(r)) return '';
  return r.complete ? 'Complete' : 'Incomplete';
}

/** @param {API.Recording} r */
export const isComposing = (r) => ['queued', 'composing'].includes(r.composite?.state ?? '');

/** @param {API.Recording} r @returns {string} the state of the composed video, or "" without one */
export function compositeText({ compose, composite, state }) {
  if (!composite) return compose && state !== 'failed' ? 'One video follows' : '';
  if (composite.state === 'composing') return `Composing, ${Math.floor(100 * composite.progress)} %`;
  return { queued: 'Waiting to be composed', ready: 'Composed', failed: 'Composing failed' }[composite.state] ?? composite.state;
}

/** @param {API.Part} part */
export const isComposite = (part) => part.n < 0;

/** @param {API.Recording} r @returns {API.Part[]} what can be played: the composed video, described as a part, and the parts */
export function playableParts(r) {
  const c = r.composite;
  if (!hasFiles(r)) return [];
  if (!c?.url) return r.parts;
  const tracks = [{ kind: 'video', codec: 'H264', frames: 1, width: c.width, height: c.height }, { kind: 'audio', codec: 'AAC', frames: 1 }];
  const publication = `Everyone (${c.layout})`;
  // Chromium reuses the media of a URL that the page has played, even after another layout has replaced it.
  const url = `${c.url}${c.url.includes('?') ? '&' : '?'}attempt=${c.attempt}`;
  return [{ n: -1, publication, format: 'mp4', start_ms: 0, duration_ms: c.duration_ms ?? 0, bytes: c.bytes ?? 0, sha256: c.sha256, url, tracks, missing: [] }, ...r.parts];
}

/** @param {API.Recording} r */
export const summaryOf = (r) => joinParts(clockText(r.duration_ms), bytesText(r.bytes), r.parts.length > 1 && count(r.parts.length, 'part'), r.auto && 'automatic', compositeText(r));

/** Says that a recording can be played, and why it ended if nobody asked for that. @param {{cause?: string}} r @param {boolean} isEarlier another is running */
export const readyText = ({ cause = '' }, isEarlier) => `The ${isEarlier ? 'previous ' : ''}recording is ready. ${CAUSES[cause] ?? ''}`.trim();

/** @param {API.Recording} r @returns {string} the problems that affect the whole recording */
export function remarksOf(r) {
  return [CAUSES[r.cause ?? ''], r.interrupted && 'The node was killed: up to a second before that is missing.', ...(r.omitted ?? []).map((item) => `Missing: ${item}.`), r.error].filter(Boolean).join(' ');
}

/** @param {API.Part} part */
export const partName = (part) => joinParts(part.name, part.publication, part.rid && `layer ${part.rid}`, `${clockText(part.start_ms)} to ${clockText(part.start_ms + part.duration_ms)}`,
  part.missing.length > 0 && count(part.missing.length, 'gap'));

/** @param {API.Part} part */
export const partSummary = (part) => joinParts(part.publication, ...part.tracks.map((t) => (t.width ? `${t.codec} ${sizeText(t)}` : t.codec)), part.format.toUpperCase(), bytesText(part.bytes));

/** @param {API.Gap} gap @returns {{label: string, fault: boolean, details: string}} */
export function gapOf({ reason, kind, ms, packets }) {
  return {
    label: HARMLESS[reason] ?? FAULTS[reason] ?? reason,
    fault: !HARMLESS[reason],
    details: joinParts(kind === 'audio' ? 'sound' : 'picture', msText(ms), packets && count(packets, 'packet')),
  };
}

/** @param {API.Recording} r @param {API.Part} [part] @returns {{title: string, detail: string} | null} why there is nothing to play */
export function playbackBlocker(r, part) {
  if (isRunning(r)) return { title: 'This is being recorded.', detail: 'It can be played when it has stopped.' };
  if (r.state === 'failed') return { title: 'This recording failed.', detail: 'What was recorded is kept on the node.' };
  if (!hasFiles(r)) return { title: 'The files are being prepared.', detail: 'They appear here when they are ready.' };
  if (!part?.url) return { title: 'Nothing was recorded.', detail: 'It ended before any picture or sound could be kept.' };
  if (part.format === 'mkv') return { title: 'This file is for download.', detail: 'It is Matroska: open it in a player such as VLC.' };
  return null;
}

/**
 * Rewrites a file's URL to the page's origin. The API returns the node's public URL, which the Content-Security-Policy
 * may block. Every node serves every file.
 * @param {string} base @param {string} url
 */
export const localFileURL = (base, url) => new URL(url.slice(url.lastIndexOf('/v1/recordings/') + 1), base).href;

/**
 * Returns the manifest to save. It omits the URLs, which hold keys, because manifests are shared.
 * @param {API.Recording} r
 */
export const manifestOf = (r) => ({
  ...r, composite: r.composite && { ...r.composite, url: undefined }, parts: r.parts.map(({ url: _, thumbnail_url: __, ...part }) => part),
});
