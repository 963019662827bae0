/**
 * Turns the user's input, either a token or the room's password, into a token.
 * @module
 */

const TIMEOUT_MS = 5000;
/** Matches a JWT (RFC 7519 section 3), which is assumed not to be a password. */
const JWT = /^[\w-]+\.[\w-]+\.[\w-]*$/;

/** Returns a random identity for a guest who gives no name. */
export const guestIdentity = () => `guest-${crypto.getRandomValues(new Uint32Array(1))[0]}`;

/**
 * Tries the input as the room's password and returns the room token. If that fails, it returns the input itself, so
 * that a wrong password is reported like a wrong token, by the media request.
 * @param {string} base of this page
 * @param {string} room
 * @param {string} input
 * @returns {Promise<string>}
 */
export async function tokenFor(base, room, input) {
  if (!input || JWT.test(input)) return input;
  try {
    const response = await fetch(`${base}v1/rooms/${encodeURIComponent(room)}/join`, {
      method: 'POST',
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ identity: guestIdentity(), password: input }),
      signal: AbortSignal.timeout(TIMEOUT_MS), cache: 'no-store', credentials: 'omit', referrerPolicy: 'no-referrer',
    });
    const joined = response.status === 201 ? await response.json() : null;
    return typeof joined?.token === 'string' ? joined.token : input;
  } catch {
    return input; // the media request will report that the gateway is unreachable
  }
}
