/**
 * The options that the public classes share.
 * @module
 */

/** What the node that served the client says about itself. The entry modules under /client/v1/ fill it in. */
export const served = { server: '', hlsjs: 'embedded' };

/**
 * @param {string | URL | undefined} server by default, the node that served the client
 * @returns {string} its URL, ending with a slash
 * @throws {TypeError}
 */
export function serverURL(server) {
  const given = String(server || served.server);
  if (!/^https?:\/{2}/i.test(given)) throw new TypeError(`sluice: "server" must be the http or https URL of a node, not "${given}"`);
  const { origin, pathname } = new URL(given);
  return origin + pathname.replace(/\/*$/, '/');
}

/** @param {string} option @param {unknown} value @throws {TypeError} unless it is a valid name of a room or a publication */
export function checkName(option, value) {
  if (typeof value === 'string' && /^[\w-][\w.-]{0,63}$/.test(value)) return;
  throw new TypeError(`sluice: "${option}" must be 1 to 64 letters, digits, dashes, underscores and dots, with no dot first, not "${value}"`);
}

/** @param {string} name @param {unknown} value @returns {number} milliseconds since 1970 @throws {TypeError} */
export function checkTime(name, value) {
  const isText = typeof value === 'string' && /^\d{4}-\d\d-\d\dT/.test(value); // Date would guess the meaning of other texts
  const time = value instanceof Date || isText ? new Date(value).getTime() : NaN;
  if (Number.isNaN(time)) throw new TypeError(`sluice: "${name}" must be a Date or a time in RFC 3339, not "${value}"`);
  return time;
}

/**
 * Returns the WHIP or WHEP URL of a room.
 * @param {string} base @param {'whip' | 'whep'} protocol @param {string} room @param {string} publication "" for the default
 */
export function endpoint(base, protocol, room, publication) {
  const url = `${base}${protocol}/${encodeURIComponent(room)}`;
  return publication ? `${url}/${encodeURIComponent(publication)}` : url;
}

/** Returns the URL of a room's HLS playlist. @param {string} base @param {string} room */
export const indexURL = (base, room) => `${base}hls/${encodeURIComponent(room)}/index.m3u8`;
