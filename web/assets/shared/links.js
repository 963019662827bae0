/**
 * Links to a room's pages, and the code that embeds its player.
 * @module
 */

/** @returns {string | null} the encryption key in this page's link, which may be malformed, or null if it has none */
export const keyInLink = () => new URLSearchParams(location.hash.slice(1)).get('key');

/**
 * Returns a link to a page. A link from an encrypted call to that call carries its key.
 * @param {string} base @param {string} page such as "play" @param {string} room
 * @param {{publication?: string, mode?: string, from?: string, invite?: string}} [options]
 */
export function pageLink(base, page, room, { publication = '', mode = '', from = '', invite = '' } = {}) {
  const url = new URL(`${page}/${encodeURIComponent(room)}`, base);
  if (publication) url.searchParams.set('publication', publication);
  if (mode) url.searchParams.set('mode', mode);
  if (from) url.searchParams.set('from', from);
  const key = url.origin === location.origin && url.pathname === location.pathname ? keyInLink() : null;
  url.hash = new URLSearchParams({ ...(invite && { invite }), ...(key && { key }) }).toString();
  return url.href;
}

/** @param {string} link a link to /embed/{room} */
export const embedCode = (link) => `<iframe src="${link}" title="Live stream" width="640" height="360" allow="autoplay; fullscreen; picture-in-picture"></iframe>`;
