/**
 * A room's settings as plain values: their defaults, and how two versions are compared and merged.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { keepText } from './dvrfields.js';

/** @typedef {Omit<API.RoomSettings, 'password'> & {password: string | null}} Settings a password of null removes the current one */

/** @type {Settings} */
export const DEFAULTS = {
  name: '', public: false, locked: false, password: '', guests: ['subscribe'], members: [], member_proof: '',
  wait: false, record: 'off', conflict: 'reject', program: null, max_viewers: 0, max_publications: 0, history: 0,
  transcode: 'off', hls: false, latency: 'auto', program_audio: null, backup: null, mix: null,
  direct: 'off', waiting_room: false, e2ee: false, rtsp: false, title: '', poster: '', listed: false,
  dvr: null, reconnect_window: 30, captions: null,
};

/** @type {Record<keyof Settings, string>} */
const LABELS = {
  name: 'Name', public: 'Public', locked: 'Locked', password: 'Password', guests: 'Guests can', members: 'Members', member_proof: 'Members join with',
  wait: 'Viewers before the publisher', record: 'Recording', conflict: 'Second publisher', program: 'Program feed',
  max_viewers: 'Viewer limit', max_publications: 'Publication limit', history: 'Chat history',
  transcode: 'Transcoding', hls: 'HLS', latency: 'Latency', program_audio: 'Audio from', backup: 'Backup', mix: 'Mix',
  direct: 'Peer-to-peer calls', waiting_room: 'Waiting room', e2ee: 'End-to-end encryption', rtsp: 'RTSP', title: 'Title', poster: 'Poster', listed: 'Listed',
  dvr: 'DVR', reconnect_window: 'Reconnect window', captions: 'Captions',
};

const FIELDS = /** @type {(keyof Settings)[]} */ (Object.keys(DEFAULTS));

/** Fills in a mix's defaults, and orders its fields so that equal mixes compare equal. @param {Partial<API.Mix>} mix @returns {API.Mix} */
export const completeMix = ({ name, layout, sources, height }) => ({ name: name || 'mix', layout: layout || 'grid', sources: sources ?? [], height: height || 720 });

/** @param {API.Room} room @returns {Settings} */
export function settingsOf(room) {
  const settings = Object.fromEntries(FIELDS.map((field) => [field, /** @type {Partial<Settings>} */ (room)[field] ?? DEFAULTS[field]]));
  return /** @type {Settings} */ ({ ...settings, mix: room.mix ? completeMix(room.mix) : null });
}

/** The order of a list has no meaning. @param {unknown} value */
const canonical = (value) => JSON.stringify(Array.isArray(value) ? value.toSorted() : value);

/**
 * Returns the merge patch that turns one version into another.
 * @param {Settings} from @param {Settings} to @returns {Partial<Settings>}
 */
export function difference(from, to) {
  return Object.fromEntries(FIELDS.filter((field) => canonical(from[field]) !== canonical(to[field])).map((field) => [field, to[field]]));
}

/**
 * Applies the user's edits to a newer version. Members are merged one by one, so that neither side's are dropped.
 * @param {Settings} base what the user began with @param {Settings} edited @param {Settings} latest @returns {Settings}
 */
export function merge(base, edited, latest) {
  const kept = latest.members.filter((member) => edited.members.includes(member) || !base.members.includes(member));
  const added = edited.members.filter((member) => !base.members.includes(member));
  const edits = difference(base, edited);
  const access = 'password' in edits ? { public: edited.public, listed: edited.public && (edits.listed ?? latest.listed) } : {}; // who can watch is one choice
  return { ...latest, ...edits, ...access, members: [...new Set([...kept, ...added])] };
}

/** @param {Settings[keyof Settings]} value */
function valueText(value) {
  if (typeof value === 'boolean') return value ? 'yes' : 'no';
  if (Array.isArray(value)) return value.join(', ') || 'none';
  if (value && typeof value === 'object' && 'keep' in value) return `${keepText(value.keep)}, ${value.viewers ? 'also' : 'not'} for viewers`;
  if (value && typeof value === 'object') return `“${value.name}”, ${value.layout}, ${value.height}p, of ${value.sources.join(', ') || 'all publications'}`;
  return value === -1 ? 'none' : String(value || 'default');
}

/** Describes what has changed in a room, one setting per line. @param {API.Room} from @param {API.Room} to */
export function changeLines(from, to) {
  const [before, after] = [settingsOf(from), settingsOf(to)];
  const changed = difference(before, after);
  const lines = FIELDS.filter((field) => field in changed).map((field) => `${LABELS[field]}: ${valueText(after[field])} (was ${valueText(before[field])})`);
  if (from.protected !== to.protected) lines.push(`${LABELS.password}: ${to.protected ? 'set' : 'removed'}`);
  return lines;
}
