/**
 * Pure functions that read and modify SDP.
 * @module
 */

const EOL = '\r\n';

/** @param {string} sdp @returns {string[]} its lines, without line ends */
const linesOf = (sdp) => sdp.split(/\r\n|\r|\n/).filter((line) => line !== '');

/** @param {string[]} lines @returns {string} */
const joinLines = (lines) => lines.join(EOL) + EOL;

/** @param {string} sdp @param {string} name @returns {string} value of the first a=name: line, or '' */
export function attribute(sdp, name) {
  const prefix = `a=${name}:`;
  return linesOf(sdp).find((line) => line.startsWith(prefix))?.slice(prefix.length) ?? '';
}

/**
 * Returns the body of an ICE restart PATCH (RFC 9725 section 4.3.3): the new credentials, and the first media section
 * to identify the bundle. It has no candidates, because the gateway is ICE-lite and learns the address from checks.
 * @param {string} offer an offer created with iceRestart
 * @returns {string}
 */
export function restartFragment(offer) {
  const all = linesOf(offer);
  const media = all.find((line) => line.startsWith('m='));
  const lines = [`a=ice-ufrag:${attribute(offer, 'ice-ufrag')}`, `a=ice-pwd:${attribute(offer, 'ice-pwd')}`];
  if (media) lines.push(media, `a=mid:${attribute(offer, 'mid')}`);
  return joinLines(lines);
}

/**
 * Returns the answer for a restarted session: the old answer with the credentials, and any candidates, from the
 * gateway's fragment.
 * @param {string} answer the current answer
 * @param {string} fragment body of the 200 to the PATCH
 * @returns {string}
 */
export function answerAfterRestart(answer, fragment) {
  const ufrag = attribute(fragment, 'ice-ufrag');
  const pwd = attribute(fragment, 'ice-pwd');
  if (!ufrag || !pwd) throw new Error('the fragment has no ICE credentials');
  const candidates = linesOf(fragment).filter((line) => /^a=(candidate:|end-of-candidates)/.test(line));
  const result = [];
  let placed = false;
  for (const line of linesOf(answer)) {
    if (line.startsWith('a=ice-ufrag:')) result.push(`a=ice-ufrag:${ufrag}`);
    else if (line.startsWith('a=ice-pwd:')) result.push(`a=ice-pwd:${pwd}`);
    else if (candidates.length && /^a=(candidate:|end-of-candidates)/.test(line)) {
      if (!placed) result.push(...candidates); // once, in place of the old ones
      placed = true;
    } else result.push(line);
  }
  return joinLines(result);
}

/**
 * Enables stereo Opus. Chromium decodes mono unless its local description has stereo=1, and sends mono unless the
 * remote description has it.
 * @param {string} sdp offer or answer
 * @returns {string}
 */
export function withStereo(sdp) {
  const lines = linesOf(sdp);
  const opus = new Set();
  for (const line of lines) {
    const map = /^a=rtpmap:(\d+) opus\/48000\/2$/i.exec(line);
    if (map) opus.add(map[1]);
  }
  return joinLines(lines.map((line) => {
    const format = /^a=fmtp:(\d+) /.exec(line);
    if (!format || !opus.has(format[1]) || /[ ;]stereo=/.test(line)) return line;
    return `${line};stereo=1;sprop-stereo=1`;
  }));
}

/** Removes the video orientation extension, so that a sender does not use it. @param {string} answer */
export function withoutOrientation(answer) {
  return joinLines(linesOf(answer).filter((line) => !/^a=extmap:\S+ urn:3gpp:video-orientation$/.test(line)));
}

/**
 * Returns the media addresses in an answer, which a firewall must allow.
 * @param {string} answer
 * @returns {string[]} distinct entries such as "192.0.2.1 UDP 8189"
 */
export function mediaAddresses(answer) {
  const found = new Set();
  for (const line of linesOf(answer)) {
    const parts = /^a=candidate:\S+ \d+ (\S+) \d+ (\S+) (\d+) /.exec(line);
    if (parts) found.add(`${parts[2]} ${parts[1].toUpperCase()} ${parts[3]}`);
  }
  return [...found];
}

/**
 * Returns the media kinds that an answer rejected with port 0, usually for lack of a common codec.
 * @param {string} answer
 * @returns {string[]} "audio", "video"
 */
export function rejectedKinds(answer) {
  return linesOf(answer)
    .map((line) => /^m=(audio|video) 0 /.exec(line)?.[1])
    .filter((kind) => kind !== undefined);
}
