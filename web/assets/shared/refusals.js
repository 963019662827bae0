/**
 * What the user is told when an action in the control API fails.
 * @module
 */
import { Problem, isTransient } from '../client/problem.js';

/**
 * A title, the cause and what to do. A cause of null is replaced by the gateway's own detail, which names specifics.
 * Where waiting helps, the last part is left out.
 * @typedef {[string, string | null, string?]} Refusal
 */

const GONE = 'Somebody may have deleted it.';

/** The problem types that only actions get, or that mean something else for them. @type {Record<string, Refusal>} */
const ACTION_REFUSALS = {
  unauthorized: ['This needs a token.', '', 'Sign in, or open the link that you were given again.'],
  'insufficient-scope': ['Your token does not allow this.', null],
  'invalid-token': ['The token is not valid.', '', 'Check it for missing characters, or ask for a new one.'],
  'token-expired': ['The token has expired.', '', 'Sign in with a new one.'],
  'token-revoked': ['The token was revoked.', '', 'Sign in with a new one.'],
  'not-found': ['This does not exist.', null],
  'query-malformed': ['The gateway does not accept this request.', null],
  'not-live': ['Nothing is live in this room.', '', 'Try again when somebody publishes.'],
  'room-encrypted': ['This does not work in an end-to-end encrypted room.', 'The gateway cannot see its media.'],

  // Things that have gone.
  'room-unowned': ['The room is not in use.', '', 'Try again when somebody has joined.'],
  'session-not-found': ['This session has already ended.', ''],
  'publication-not-found': ['This publication has already ended.', ''],
  'participant-not-found': ['This participant has already left.', ''],
  'not-waiting': ['This person is no longer waiting.', 'They have left, or another moderator has decided.'],
  'not-a-participant': ['You are not connected to the meeting at the moment.', '', 'Try again when it has reconnected.'],
  'key-not-found': ['This stream key no longer exists.', GONE],
  'invite-not-found': ['This invite no longer exists.', 'It has expired or was revoked.'],
  'source-not-found': ['This camera no longer exists.', GONE],
  'destination-not-found': ['This destination no longer exists.', GONE],
  'revocation-not-found': ['This revocation no longer exists.', 'It has expired or was undone.'],
  'dead-letter-not-found': ['This event is no longer a dead letter.', 'It was replayed or dropped.'],
  'node-not-found': ['This node is no longer in the cluster.', ''],
  'recording-not-found': ['There is no such recording.', 'It was deleted or has expired, or your token does not allow it.'],
  'link-not-found': ['This link does not work.', 'It is incomplete, has expired or was revoked.', 'Ask its sender for a new one.'],
  'composite-not-found': ['This recording has no composed video.', '', 'Compose one first.'],

  // Rooms and their parts.
  'room-exists': ['A room of this name already exists.', '', 'Choose another name.'],
  'room-changed': ['The room has changed since you opened it.', '', 'Check its settings and try again.'],
  'room-in-use': ['This setting cannot change while the room is in use.', '', 'End the room first, or wait until everyone has left.'],
  'too-many-keys': ['The room has too many stream keys.', '', 'Delete those that are no longer used.'],
  'too-many-invites': ['The room has too many invites.', 'One invite admits any number of guests.', 'Revoke some.'],
  'too-many-sources': ['The room has too many cameras.', '', 'Delete one, or add this one to another room.'],
  'too-many-destinations': ['The room has too many destinations.', '', 'Delete one.'],
  'registry-quota': ['The rooms of your token hold too much data.', null],
  'invalid-url': ['This address cannot be used.', null],
  'source-failed': ['The camera does not connect with these settings, so nothing was changed.', null],
  'address-not-allowed': ['The node may not connect to this address.', null],
  'thumbnail-unavailable': ['There is no picture to show.', null],

  // Stored video.
  'recording-running': ['A recording is already running.', '', 'Stop it first.'],
  'recording-unfinished': ['The recording is not finished.', '', 'Stop it, and try again when it is ready.'],
  'recording-damaged': ['A file of the recording is damaged.', '', 'Ask the operator to check the disk or the store.'],
  'too-many-links': ['The recording has too many links.', 'Any number of people can use one.', 'Revoke some.'],
  'disk-full': ['There is not enough disk space for a recording.', '', 'Delete recordings, or ask the operator.'],
  'disk-failed': ['The recording cannot be written to disk.', '', 'Ask the operator to check the disk.'],
  'store-foreign': ['Another installation may have written this video.', '', 'If none uses the same store and prefix, run “sluice storage adopt”.'],

  // Calls.
  'calls-need-authentication': ['This gateway cannot ring people.', 'It has no authentication, so nobody has an identity.'],
  'identity-required': ['This token does not name a user.', '', 'Sign in with a personal token. The operator creates one with “sluice token --call”.'],
  'call-not-found': ['This call no longer exists.', '', 'Call again.'],
  'call-refused': ['You may not call this person.', '', 'Check the identity, or ask for a token that allows it.'],
  'call-forbidden': ['Only the other side of the call can do this.', ''],
  'call-answered': ['The call was answered on another device.', ''],
  'call-not-accepted': ['The call is still ringing.', '', 'Wait until somebody answers.'],
  'call-over': ['The call is over.', '', 'Call again.'],
  'too-many-calls': ['You have placed too many calls.', ''],
  'too-many-lookups': ['This page has asked too often who is online.', ''],

  // The node.
  'analytics-off': ['This node keeps no analytics.', 'It runs with “--analytics off”.'],
  'too-many-queries': ['Too many reports are being built.', ''],
  'too-many-tests': ['Webhooks are being tested too often.', ''],
  'node-alive': ['The node is still running.', '', 'Drain it and stop it first.'],
  'upgrade-pending': ['Not every node of the cluster supports this yet.', '', 'Upgrade or remove the older nodes.'],

  // From AdminAPI itself.
  unconfirmed: ['The gateway does not respond.', 'It may have applied the change all the same.', 'Check that before you try again.'],
};

/** @param {unknown} error of an action that is not repeated automatically @returns {import('../client/problem.js').Notice} */
export function noticeForAction(error) {
  if (!(error instanceof Problem)) return { title: 'The action failed.', detail: error instanceof Error ? error.message : '', next: '' };
  const retry = error.status > 0 && isTransient(error) ? 'Try again in a moment.' : '';
  const silent = error.status === 0 ? 'The gateway does not respond.' : `The gateway responded with status ${error.status}.`;
  const { advice } = error;
  /** @type {Refusal} without advice, it is a proxy's, or one that the page has made */
  const given = advice ? [advice.title, advice.detail, advice.next] : [error.title || (error.detail ? '' : silent), null];
  const [title, detail, next = retry] = ACTION_REFUSALS[error.problem] ?? given;
  return { title, detail: detail ?? error.detail, next };
}

/** @param {Partial<import('../client/problem.js').Notice> | null} [notice] */
export const noticeText = (notice) => [notice?.title, notice?.detail, notice?.next].filter(Boolean).join(' ');

/** @param {unknown} error */
export const problemText = (error) => noticeText(noticeForAction(error));
