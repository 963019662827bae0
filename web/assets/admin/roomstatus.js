/**
 * What /admin knows about a room beyond its settings, and what follows from that: its kind and its faults.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { destinationLabel } from './platforms.js';
import { faultText } from './remotestate.js';

/** For this long, a refused encoder is a fault of a room that is off air. */
const REFUSAL_MS = 600000;

/**
 * @typedef {object} RoomStatus
 * @property {API.Remote[]} sources
 * @property {API.Remote[]} destinations
 * @property {API.StreamKey[]} keys
 * @property {API.Refusal | undefined} refusal
 * @property {API.Session[]} sessions an encoder's has the name of its stream key
 */

/** @param {import('./operatorapi.js').OperatorAPI} api @param {string} room @returns {Promise<RoomStatus>} */
export async function loadStatus(api, room) {
  const [sources, destinations, { items: keys, last_refusal: refusal }, sessions] = await Promise.all([
    api.remotes(room, 'sources'), api.remotes(room, 'destinations'), api.streamKeys(room), api.sessions(room),
  ]);
  for (const session of sessions) {
    if (!session.claimed) session.name ||= keys.find((key) => key.identity === session.identity)?.name;
  }
  return { sources, destinations, keys, refusal, sessions };
}

/** Derives what a room is used for. The node stores no kind. @param {API.Room} room @param {RoomStatus} status */
export function kindOf(room, { sources, keys }) {
  if (room.e2ee || room.waiting_room || room.direct === 'auto') return 'meeting';
  if (keys.length > 0) return 'broadcast';
  if (sources.length > 0) return 'camera';
  const hasAudience = room.hls || room.public || room.guests?.includes('publish') === false;
  return hasAudience || room.on_air?.video === 'main' ? 'broadcast' : 'meeting';
}

/** @param {API.Room} room @param {API.Remote} source */
export const sourceLabel = (room, source) => (source.name === 'main' ? room.title || room.name : source.name);

/** The node's advice on a wrong key is written for the encoder's user. @param {API.Refusal} refusal */
export const refusalText = ({ problem, detail }) => (problem === 'invalid-token' ? 'Its stream key is wrong or was deleted.' : detail);

/** Returns one line for each fault that the room's owner can correct. @param {API.Room} room @param {RoomStatus} status */
export function faultsOf(room, { sources, destinations, refusal }) {
  const faults = [
    ...sources.filter((s) => s.cause).map((s) => (sources.length > 1 ? `${sourceLabel(room, s)}: ${faultText(s)}` : faultText(s))),
    ...destinations.filter((d) => d.cause).map((d) => `${destinationLabel(d)}: ${faultText(d)}`),
  ];
  if (refusal && !room.live && Date.now() - Date.parse(refusal.time) < REFUSAL_MS) faults.push(`An encoder was refused. ${refusalText(refusal)}`);
  return faults;
}
