/**
 * The notices that the call page shows when joining fails or a call ends.
 * @module
 */
import { BAD_INVITE, noticeFor } from '../problem.js';

/** @type {Record<string, import('../problem.js').Notice>} */
export const NOTICES = {
  left: { title: 'You left the call.', detail: '', next: '' },
  ended: { title: 'The room was ended.', detail: 'A moderator ended it for all participants.', next: '' },
  kicked: { title: 'You were removed from the call.', detail: 'A moderator ended your session.', next: '' },
  revoked: { title: 'Your access to this room was withdrawn.', detail: '', next: 'Ask the person who invited you.' },
  locked: { title: 'The room is locked.', detail: 'It does not accept new participants at the moment.', next: 'Ask a moderator to unlock it, then try again.' },
  password: { title: 'A password is needed here.', detail: '', next: 'Enter it. If the room has none, ask the host for an invite link.' },
  reserved: { title: 'This identity belongs to a member.', detail: '', next: 'Enter that member’s token, or remove “identity” from the address.' },
  denied: { title: 'A moderator did not admit you.', detail: '', next: '' },
  notAdmitted: { title: 'The room now has a waiting room.', detail: '', next: 'Join again, and wait until a moderator admits you.' },
  crowded: { title: 'Too many people are waiting.', detail: '', next: 'Try again later.' },
  stale: { title: 'You are no longer waiting.', detail: 'The call has ended, or your access has changed.', next: 'Join again.' },
  full: {
    title: 'The others cannot see or hear you.',
    detail: 'The room has reached its limit of cameras and shared screens.',
    next: 'This page keeps trying. The room’s administrator can raise “max_publications”.',
  },
  sendOnly: { title: 'You cannot see or hear the others.', detail: 'That requires the “subscribe” grant.', next: '' },
  wrong: { title: 'You cannot enter with this.', detail: 'The password is wrong, or you do not have access to the room.', next: 'Check the password and try again.' },
  limited: { title: 'Too many attempts.', detail: '', next: 'Wait a minute, then try again.' },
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
  return problem.status === 401 || problem.status === 403 ? NOTICES.expired : noticeFor(problem, 'viewer');
}

/**
 * Returns the notice for a user whom the waiting room has turned away.
 * @param {import('../problem.js').Problem} problem
 * @returns {import('../problem.js').Notice}
 */
export function noticeForWaiting({ problem, status }) {
  if (problem === 'admission-denied') return NOTICES.denied;
  if (problem === 'room-locked') return NOTICES.locked;
  return status === 429 ? NOTICES.crowded : NOTICES.stale;
}

/**
 * Returns the notice for a failed join, and whether to prompt for a password.
 * @param {import('../problem.js').Problem} problem
 * @param {boolean} sentPassword whether a password was sent
 * @param {boolean} [sentInvite] whether an invite was sent
 * @returns {import('../problem.js').Notice & {askPassword: boolean}}
 */
export function noticeForJoin(problem, sentPassword, sentInvite = false) {
  if (problem.problem === 'identity-reserved') return { ...NOTICES.reserved, askPassword: false };
  if (problem.problem === 'join-refused' && sentInvite) return { ...BAD_INVITE, askPassword: false };
  if (problem.problem === 'room-locked') return { ...NOTICES.locked, askPassword: false };
  if (problem.status === 401 || problem.status === 403) return { ...(sentPassword ? NOTICES.wrong : NOTICES.password), askPassword: true };
  if (problem.status === 429) return { ...NOTICES.limited, askPassword: sentPassword };
  const notice = problem.status === 400 || problem.status === 422
    ? { title: problem.title || 'The gateway refused.', detail: problem.detail, next: 'Check your name and try again.' }
    : { ...noticeFor(problem, 'viewer'), next: 'Try again.' };
  return { ...notice, askToken: false, askPassword: false };
}
