/**
 * Says how much DVR video an action erases, and what stays. An amount that is unknown is never given as zero.
 * @module
 */
/** @import { OperatorAPI } from './operatorapi.js' */
import { keepText } from './dvrfields.js';
import { amountText, incompleteText, loadStoredVideo, olderThan } from './storedvideo.js';
import { timeText } from './widgets.js';
import { bytesText } from '../shared/recordingformat.js';
import { count } from '../shared/widgets.js';

/**
 * Returns two paragraphs for a confirmation. It does not throw.
 * @param {OperatorAPI} api @param {string} room @param {number} [keep] how many of the latest seconds stay
 */
export async function erasureText(api, room, keep = 0) {
  return (await loadErasure(api, room))(keep || null);
}

/**
 * Loads what is stored, and returns erasureText for any limit: a time, the seconds to keep, or null for everything.
 * @param {OperatorAPI} api @param {string} room @returns {Promise<(limit: Date | number | null) => string>}
 */
export async function loadErasure(api, room) {
  const loading = api.room(room).then(({ room: { dvr } }) => (dvr ? loadStoredVideo(api, room) : null));
  const [video, remainder] = await Promise.all([loading.catch(() => undefined), remainderText(api, room)]);
  return (limit) => `${video === null ? 'DVR is off in this room.' : lossText(video, limit)}\n\n${remainder}`;
}

/** @param {import('./storedvideo.js').StoredVideo | undefined} video undefined if it is unknown @param {Date | number | null} limit */
function lossText(video, limit) {
  const [subject, kept] = describeLimit(limit);
  const unknown = `This permanently erases all of the room’s ${subject}. The amount could not be loaded.`;
  if (!video) return unknown;
  const seconds = limit instanceof Date ? (video.now - limit.getTime()) / 1000 : limit;
  const lost = seconds === null ? video : olderThan(video, seconds);
  const incomplete = incompleteText(video.unreachable);
  if (lost.ranges.length === 0) return incomplete ? `${unknown} ${incomplete}` : `The room has no ${subject} at the moment.`;
  return [`This permanently erases ${incomplete ? 'at least' : 'about'} ${amountText(lost)}.`, incomplete, kept].filter(Boolean).join(' ');
}

/** @param {Date | number | null} limit @returns {[string, string]} what is erased, and what stays */
function describeLimit(limit) {
  if (limit === null) return ['DVR video', ''];
  if (limit instanceof Date) return [`DVR video from before ${timeText(limit.toISOString())}`, 'Later video stays.'];
  return [`DVR video older than ${keepText(limit)}`, `Video of the last ${keepText(limit)} stays.`];
}

/** @param {OperatorAPI} api @param {string} room */
async function remainderText(api, room) {
  const storage = await api.storage().catch(() => null);
  const { recordings, orphans } = storage?.items.find((item) => item.room === room) ?? {};
  const isCounted = recordings?.count && storage?.unreachable.length === 0;
  return [
    isCounted ? `Recordings stay: ${count(recordings.count, 'recording')} (${bytesText(recordings.bytes)}).` : 'Recordings stay.',
    orphans?.bytes && `So does orphaned video (${bytesText(orphans.bytes)}), unless it is this room’s own, hidden because a restore shortened its DVR.`,
  ].filter(Boolean).join(' ');
}
