/**
 * The state of a source or a destination in words.
 * @module
 */
/** @import * as API from '../../types/api.js' */

/** @type {Record<string, string>} */
const SOURCE_FAULTS = {
  unauthorized: 'The camera refused the user or password.',
  unreachable: 'The camera does not respond. Check its address, and that RTSP is turned on.',
  refused: 'The camera refused to send this stream.',
  'publisher-silent': 'The camera has stopped sending.',
};

/** @type {Record<string, string>} */
const DESTINATION_FAULTS = {
  unauthorized: 'The server refused the stream key. Correct it with Edit.',
  unreachable: 'The server does not respond.',
  refused: 'The server refused the stream. Check the stream key.',
  'closed-by-peer': 'The server closed the connection. Check the stream key.',
  'too-slow': 'The connection is too slow for this stream.',
};

/** @param {API.Remote} remote */
const isSource = (remote) => remote.enabled === undefined;

/** @param {string} text */
export const capitalize = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/** @param {string} text */
const asSentence = (text) => capitalize(text).replace(/[a-z)]$/, '$&.');

/** @param {API.Remote} remote @returns {string | undefined} the page's own words for a common fault */
function commonFault(remote) {
  if (remote.seen_fingerprint) return `The ${isSource(remote) ? 'camera' : 'server'}’s certificate is not trusted.`;
  if (isSource(remote) && remote.cause === 'refused' && /\b404\b/.test(remote.detail ?? '')) return 'The camera has no stream at this path. Look up its RTSP URL in its manual.';
  return (isSource(remote) ? SOURCE_FAULTS : DESTINATION_FAULTS)[remote.cause ?? ''];
}

/** @param {API.Remote} remote @returns {string} '' if nothing is wrong */
export function faultText(remote) {
  if (!remote.cause) return '';
  return commonFault(remote) ?? asSentence(remote.detail || remote.cause.replaceAll('-', ' '));
}

/** Returns what the node reports beyond faultText, or ''. @param {API.Remote} remote */
export function faultDetail(remote) {
  const detail = commonFault(remote) && remote.detail && !remote.seen_fingerprint ? asSentence(remote.detail.replace(/^the server refused the credentials: /, '')) : '';
  return [detail, remote.warning].filter(Boolean).join(' ');
}

/** Returns the pill of a source or destination. @param {API.Remote} remote */
export function remoteState(remote) {
  if (remote.enabled === false) return { tone: '', text: 'Off' };
  if (remote.state === 'live') return { tone: remote.cause ? 'warn' : 'good', text: isSource(remote) ? 'Connected' : 'Sending' };
  if (remote.cause) return { tone: 'bad', text: 'Not connected' };
  if (remote.state === 'idle' && !isSource(remote)) return { tone: '', text: 'Starts when live' };
  if (remote.state === 'idle' && remote.on_demand) return { tone: '', text: 'Starts when watched' };
  return { tone: 'warn', text: 'Connecting' };
}
