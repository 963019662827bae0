/**
 * The notices and errors that say why a call has ended.
 * @module
 */
import { Problem, noticeFor } from '../problem.js';

/** @type {Record<string, import('../problem.js').Notice>} */
export const NOTICES = {
  ended: { title: 'The room was ended.', detail: 'A moderator ended it for all participants.', next: '' },
  kicked: { title: 'You were removed from the call.', detail: 'A moderator ended your session.', next: '' },
  revoked: { title: 'Your access to this room was withdrawn.', detail: '', next: 'Ask the person who invited you.' },
  locked: { title: 'The room is locked.', detail: 'Your connection was lost, and it accepts no new participants.', next: 'Ask a moderator to unlock it, then try again.' },
  notAdmitted: { title: 'The room now has a waiting room.', detail: '', next: 'Join again, and wait until a moderator admits you.' },
  encrypted: { title: 'This room is now end-to-end encrypted.', detail: '', next: 'Ask its host for a link with the key.' },
  moved: { title: 'The call continues on another device.', detail: '', next: '' },
  expired: { title: 'Your time in this room is over.', detail: 'Your token has expired.', next: 'Join again, with a new token if you were given one.' },
};

/**
 * Returns the notice for a session's end cause, if that cause ends the call.
 * @param {string | undefined} cause
 * @returns {import('../problem.js').Notice | null} null if the session reconnects
 */
export function noticeForEnd(cause) {
  switch (cause) {
    case 'kicked': return NOTICES.kicked;
    case 'token-revoked': return NOTICES.revoked;
    case 'room-ended': return NOTICES.ended;
    default: return null;
  }
}

/**
 * Returns the notice for a participant whom the gateway no longer accepts.
 * @param {import('../problem.js').Problem} problem
 * @returns {import('../problem.js').Notice}
 */
export function noticeForRejection(problem) {
  if (problem.problem === 'room-locked') return NOTICES.locked;
  if (problem.problem === 'not-admitted') return NOTICES.notAdmitted;
  if (problem.problem.includes('revoked')) return NOTICES.revoked;
  if (problem.status === 404 || problem.status === 410) return NOTICES.ended;
  return problem.status === 401 || problem.status === 403 ? NOTICES.expired : noticeFor(problem);
}

/** The values of Room.error.problem. */
const PROBLEMS = new Map([
  [NOTICES.ended, 'room-ended'], [NOTICES.kicked, 'kicked'], [NOTICES.revoked, 'token-revoked'], [NOTICES.locked, 'room-locked'],
  [NOTICES.notAdmitted, 'not-admitted'], [NOTICES.encrypted, 'room-encrypted'], [NOTICES.moved, 'call-moved'], [NOTICES.expired, 'token-expired'],
]);

/** Returns the error for the notice with which a call has ended. @param {import('../problem.js').Notice} notice */
export const problemFor = (notice) => new Problem({ status: 0, name: PROBLEMS.get(notice), title: notice.title, detail: notice.detail });
