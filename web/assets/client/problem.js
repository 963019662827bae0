/**
 * RFC 9457 problem documents, and the notices that explain them and connection failures to the user.
 * @module
 */
/** @import * as API from '../../types/api.js' */

/** Problem is an error response from the gateway, or a failure to get any response (status 0). */
export class Problem extends Error {
  /**
   * @param {object} fields
   * @param {number} fields.status HTTP status; 0 when there was no response
   * @param {string} [fields.name] last part of the problem type, such as "not-live"
   * @param {string} [fields.title]
   * @param {string} [fields.detail]
   * @param {API.Advice} [fields.advice] the gateway's explanation for the user
   * @param {number} [fields.retryAfterMs] 0 without Retry-After
   * @param {string[]} [fields.publications] the live publications of a room without a program
   * @param {boolean} [fields.anonymous] see isAnonymous
   * @param {boolean} [fields.offersHLS] see offersHLS
   */
  constructor({ status, name = '', title = '', detail = '', advice, retryAfterMs = 0, publications = [], anonymous = false, offersHLS = false }) {
    super(title || detail || `HTTP status ${status}`);
    this.name = 'SluiceError';
    this.status = status;
    this.problem = name;
    this.title = title;
    this.detail = detail;
    this.advice = advice;
    this.retryAfterMs = retryAfterMs;
    this.publications = publications;
    this.anonymous = anonymous;
    this.offersHLS = offersHLS;
  }
}

/** Returns the error of a page that cannot encrypt, for an encrypted room. Its status makes it final. */
export const encryptedRoom = () => new Problem({
  status: 400,
  name: 'room-encrypted',
  advice: { title: 'This room is end-to-end encrypted.', detail: 'Only the participants of its call can see and hear it.', next: 'Ask a participant for the link to the call, which has the key.' },
});

/** Throws the error of a request whose response has not arrived in full. @returns {never} */
export function unanswered() {
  throw new Problem({ status: 0 });
}

/** Returns a caught value as a Problem; other errors count as no response. @param {unknown} error */
export const asProblem = (error) => (error instanceof Problem ? error : new Problem({ status: 0 }));

/** Reports whether the same request may succeed later. @param {{status: number}} problem */
export const isTransient = ({ status }) => [0, 408, 429].includes(status) || status >= 500;

/**
 * @param {string | null} value Retry-After: seconds or an HTTP date (RFC 9110 section 10.2.3)
 * @param {number} now milliseconds since 1970
 * @returns {number} milliseconds, at most five minutes; 0 if absent or invalid
 */
export function retryAfterMs(value, now = Date.now()) {
  if (!value) return 0;
  const wait = /^\s*\d+\s*$/.test(value) ? Number(value) * 1000 : Date.parse(value) - now;
  return Number.isFinite(wait) && wait > 0 ? Math.min(wait, 300000) : 0;
}

/** Reports whether the gateway admitted an offer only because the room is public. @param {Response} response */
export const isAnonymous = (response) => response.headers.get('Sluice-Access') === 'public';

/** Reports whether the response to a viewer's offer says that the room has HLS. @param {Response} response */
export const offersHLS = (response) => response.headers.get('Sluice-Fallback') === 'hls';

/**
 * @param {Response} response an error response
 * @returns {Promise<Problem>}
 */
export async function problemOf(response) {
  const fields = {
    status: response.status, retryAfterMs: retryAfterMs(response.headers.get('Retry-After')), anonymous: isAnonymous(response), offersHLS: offersHLS(response),
  };
  const type = response.headers.get('Content-Type') ?? '';
  const body = await response.text().catch(() => ''); // the status alone is still useful
  if (!/^application\/(problem\+)?json/i.test(type)) return new Problem(fields);
  try {
    const document = JSON.parse(body);
    /** @param {unknown} value */
    const text = (value) => (typeof value === 'string' ? value : '');
    return new Problem({
      ...fields,
      name: text(document.type).split('/').pop() ?? '',
      title: text(document.title),
      detail: text(document.detail),
      advice: document.advice,
      publications: Array.isArray(document.publications) ? document.publications.map(text) : [],
    });
  } catch {
    return new Problem(fields);
  }
}

/**
 * @typedef {object} Notice a message for the user
 * @property {string} title one line
 * @property {string} detail the cause, if known
 * @property {string} next what the user can do
 * @property {boolean} [askToken] show a token field with it
 */

/** @type {Notice} */
export const OFFLINE = { title: 'This stream is offline.', detail: 'Playback starts automatically when it goes live.', next: '' };

/** For a stream without sound that sends no new picture. It may be healthy, so players keep the picture visible. @type {Notice} */
export const STILL = { title: 'The picture is not changing.', detail: 'The publisher has stopped, or shows a still screen.', next: '' };

/** For the refusal that follows a kick, which revokes the session's token. @type {Notice} */
export const KICKED = {
  title: 'A moderator removed you.',
  detail: 'Your session was ended, and its token no longer works.',
  next: 'To come back, enter the password, open your invite link again, or ask the moderator.',
  askToken: true,
};

/**
 * @param {Problem} problem
 * @param {'watch' | 'publish' | 'join'} [verb] what the user tried to do
 * @param {string} [retry] the advice where waiting helps
 * @returns {Notice}
 */
export function noticeFor(problem, verb = 'watch', retry = 'This page retries automatically.') {
  const { problem: type, detail, advice } = problem;
  const lacksDecoder = type === 'sdp-no-common-codec' && verb === 'watch';
  if (type === 'not-live') return OFFLINE;
  if (advice && !lacksDecoder) return { next: retry, ...advice, askToken: advice.ask_token };
  const notice = lacksDecoder ? noticeForCodec(detail) : byStatus(problem, verb, retry);
  // The gateway's detail is written for developers and operators, so it is only a fallback.
  return { ...notice, detail: notice.detail || detail };
}

/** This advice names no codec, because the browser may lack any of them. */
export const OTHER_CODEC = 'Try another browser, or ask the publisher for another codec.';

/**
 * Returns a notice that names the room's video codec if this browser lacks it.
 * @param {string} gatewayDetail the gateway's detail, which names the room's codec first
 * @param {string[]} [decoders] MIME types
 * @returns {Notice}
 */
export function noticeForCodec(gatewayDetail, decoders = RTCRtpReceiver.getCapabilities('video')?.codecs.map((codec) => codec.mimeType) ?? []) {
  const title = 'This browser cannot play the codec of this stream.';
  const codec = /\b(H26[45]|VP[89]|AV1)\b/.exec(gatewayDetail)?.[0];
  if (!codec || decoders.includes(`video/${codec}`)) return { title, detail: '', next: OTHER_CODEC };
  return {
    title,
    detail: `The video is ${codec}, and this browser has no ${codec} decoder for WebRTC.`,
    next: codec === 'H264' // ffmpeg and OBS, its usual sources, cannot send VP8 instead
      ? 'In Firefox, enable the OpenH264 plug-in under Add-ons and themes, Plugins. Or use another browser.'
      : OTHER_CODEC,
  };
}

/**
 * Explains the types whose text depends on the verb, and the errors of proxies and other servers.
 * @param {Problem} problem @param {string} verb @param {string} retry @returns {Notice}
 */
function byStatus({ status, title }, verb, retry) {
  if (status === 0) {
    return {
      title: 'The gateway does not respond.',
      detail: 'The network is down, or the gateway is restarting.',
      next: retry,
    };
  }
  if (status === 401) {
    return {
      title: `An invite, a token or a password is needed to ${verb} here.`,
      detail: 'This room is private, or it does not exist.',
      next: 'Open your invite link, or enter the token or the password that you were given.',
      askToken: true,
    };
  }
  if (status === 403) {
    return {
      title: `This token does not allow you to ${verb} here.`,
      detail: 'It is for another room, or lacks the grant.',
      next: 'Enter another token, or ask for one for this room.',
      askToken: true,
    };
  }
  const next = isTransient({ status }) ? retry : 'Reload the page to try again.';
  return { title: title || `The gateway responded with status ${status}.`, detail: '', next };
}

/**
 * Returns the gateway's advice for a session as a notice.
 * @param {API.Status | null | undefined} status from Session.status()
 * @returns {Notice | null} null if the gateway reports no problem
 */
export function noticeForStatus(status) {
  const advice = status?.advice;
  if (typeof advice?.title !== 'string' || typeof advice?.next !== 'string' || advice.title === '') return null;
  return { title: advice.title, detail: '', next: advice.next };
}

/** Causes that lie in the format of the video. */
export const FORMAT_CAUSES = ['b-frames', 'codec-refused', 'profile-differs'];
/** Causes for which a connected session shows no video, although HLS may. */
export const NO_VIDEO_CAUSES = [...FORMAT_CAUSES, 'decode-failed', 'media-blocked', 'path-mtu'];

/** The title of a notice for video that waiting will not bring. */
export const UNPLAYABLE = 'This stream cannot be played.';

/** @param {string} fault the audio's, from the room's info @returns {Notice} */
export const noticeForLostAudio = (fault) => ({
  title: 'This stream has no sound.',
  detail: fault === 'no-ffmpeg' ? 'The server has no ffmpeg to convert its audio.' : 'The server cannot convert the format of its audio.',
  next: fault === 'no-ffmpeg' ? 'Ask the operator to install ffmpeg.' : 'Ask the publisher for AAC or Opus.',
});

/**
 * Returns the notice for a lost connection.
 * @param {string} cause from watch()
 * @param {string[]} addresses the gateway's media addresses
 * @returns {Notice}
 */
export function noticeForLoss(cause, addresses) {
  switch (cause) {
    case 'ended':
      return { title: 'The gateway ended the session.', detail: '', next: 'Joining again.' };
    case 'unreachable':
      return {
        title: 'The media address cannot be reached.',
        detail: addresses.length
          ? `The gateway answered, but nothing comes back from ${addresses.join(', ')}.`
          : 'The gateway answered without an address for media.',
        next: addresses.length > 0 && addresses.every((address) => /^(127\.|::1 )/.test(address))
          ? `Firefox and other machines cannot use a loopback address. Start the gateway with --media 0.0.0.0:${addresses[0]?.split(' ').at(-1)}, which opens the media port to the network.`
          : 'A firewall may block it: try another network, or ask the operator to run “sluice doctor”.',
      };
    case 'encryption':
      return {
        title: 'The encrypted connection could not be made.',
        detail: 'Something between this browser and the gateway changes packets, or the gateway has restarted.',
        next: 'Trying again.',
      };
    default:
      return { title: 'The connection was lost.', detail: 'The network was unavailable for a few seconds.', next: 'Trying again.' };
  }
}
