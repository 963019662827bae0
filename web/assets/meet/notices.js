/**
 * The notices that the call page shows when joining or sending fails.
 * @module
 */
import { noticeFor } from '../client/problem.js';

/** What the page calls its room: /call places calls, and /meet holds meetings. */
export const NOUN = globalThis.document?.body.classList.contains('dialing') ? 'call' : 'meeting';

/** @type {Record<string, import('../client/problem.js').Notice>} */
export const NOTICES = {
  left: { title: `You left the ${NOUN}.`, detail: '', next: '' },
  otherTab: { title: 'The meeting continues in another tab.', detail: '', next: 'To continue here, join again.' },
  locked: { title: 'The room is locked.', detail: 'It does not accept new participants at the moment.', next: 'Ask a moderator to unlock it, then try again.' },
  password: { title: 'This room needs an invite or a password.', detail: '', next: 'Ask the host for an invite link, or enter the password if you have one.' },
  reserved: { title: 'This identity belongs to a member.', detail: '', next: 'Enter that member’s token, or remove “identity” from the address.' },
  denied: { title: 'A moderator did not admit you.', detail: '', next: '' },
  crowded: { title: 'Too many people are waiting.', detail: '', next: 'Try again later.' },
  stale: { title: 'You are no longer waiting.', detail: `The ${NOUN} has ended, or your access has changed.`, next: 'Join again.' },
  full: {
    title: 'The others cannot see or hear you.',
    detail: 'The room has reached its limit of cameras and shared screens.',
    next: 'This page keeps trying. The room’s administrator can raise “max_publications”.',
  },
  sendOnly: { title: 'You cannot see or hear the others.', detail: 'That requires the “subscribe” grant.', next: '' },
  token: { title: 'Your token does not allow you to join.', detail: 'It was revoked, is for another room, or has neither “publish” nor “subscribe”.', next: 'Ask for another token or an invite link, or enter the password if the room has one.' },
  wrong: { title: 'You cannot join this room.', detail: 'The password is wrong, or you do not have access to the room.', next: 'Check the password and try again.' },
};

/**
 * Returns the notice for a user whom the waiting room has turned away.
 * @param {import('../client/problem.js').Problem} problem
 * @returns {import('../client/problem.js').Notice}
 */
export function noticeForWaiting({ problem, status }) {
  if (problem === 'admission-denied') return NOTICES.denied;
  if (problem === 'room-locked') return NOTICES.locked;
  return status === 429 ? NOTICES.crowded : NOTICES.stale;
}

/**
 * Returns the notice for a failed join, and whether to prompt for a password.
 * @param {import('../client/problem.js').Problem} problem
 * @param {boolean} sentPassword whether a password was sent
 * @param {boolean} [sentInvite] whether an invite was sent
 * @param {boolean} [sentToken] whether the user's own token was sent
 * @returns {import('../client/problem.js').Notice & {askPassword: boolean}}
 */
export function noticeForJoin(problem, sentPassword, sentInvite = false, sentToken = false) {
  if (problem.problem === 'identity-reserved') return { ...NOTICES.reserved, askPassword: false };
  if (problem.problem === 'join-refused' && sentInvite) return { ...noticeFor(problem), askToken: false, askPassword: false };
  if (problem.problem === 'room-locked') return { ...NOTICES.locked, askPassword: false };
  const lacksAccess = [401, 403].includes(problem.status) && ['join-refused', 'unauthorized', ''].includes(problem.problem);
  if (lacksAccess && sentToken && !sentPassword) return { ...NOTICES.token, askPassword: true };
  if (lacksAccess) return { ...(sentPassword ? NOTICES.wrong : NOTICES.password), askPassword: true };
  const notice = noticeFor(problem, 'join', problem.status === 429 ? 'Wait a minute, then try again.' : 'Try again.');
  return { ...notice, askToken: false, askPassword: Boolean(notice.askToken) || (sentPassword && problem.status === 429) };
}
