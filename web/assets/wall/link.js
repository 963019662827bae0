/**
 * The rooms and the credentials in the wall's link.
 * @module
 */
import { Credentials, TabValue } from '../shared/credentials.js';

/**
 * @typedef {object} Entry
 * @property {string} room
 * @property {string} publication '' for the whole room
 */

/** Returns the distinct items of a list with commas. @param {string} list */
export const splitList = (list) => [...new Set(list.split(',').map((item) => item.trim()).filter(Boolean))];

/** @param {string} item ROOM or ROOM/NAME; the names may be invalid @returns {Entry} */
export function parseEntry(item) {
  const [room, ...rest] = item.split('/');
  return { room, publication: rest.join('/') };
}

const hasCredentials = () => /[#&](token|invite)[.=]/.test(location.hash);

/**
 * Moves the fragment's credentials to the tab's storage, where they replace those of an earlier link.
 * A fragment with only invites also stays in the address bar, so that a guest can bookmark the wall.
 * @param {string[]} rooms
 * @returns {{common: Credentials, byRoom: Map<string, Credentials>}}
 */
export function takeCredentials(rooms) {
  const given = hasCredentials() ? new URLSearchParams(location.hash.slice(1)) : null;
  if (/[#&]token[.=]/.test(location.hash)) history.replaceState(history.state, '', location.pathname + location.search);
  window.addEventListener('hashchange', () => { if (hasCredentials()) location.reload(); });
  /** @param {string} suffix of the parameters' names */
  const take = (suffix) => {
    const scope = `wall${suffix}`;
    if (given) new TabValue(`sluice.invite:${scope}`).value = given.get(`invite${suffix}`)?.trim() ?? '';
    const credentials = new Credentials(scope);
    if (given) credentials.token = given.get(`token${suffix}`) ?? '';
    return credentials;
  };
  return { common: take(''), byRoom: new Map(rooms.map((room) => [room, take(`.${room}`)])) };
}
