/**
 * Monitors an RTCPeerConnection until it is lost, and restarts ICE after interruptions.
 *
 * It watches three states, because each reports something first. The DTLS transport closes as soon as the gateway sends
 * close_notify, which connectionState takes up to 17 s to show. The ICE state reports a lost network, and
 * connectionState covers the remaining failures.
 * @module
 */
import { answerAfterRestart, restartFragment } from './sdp.js';

const CONNECT_MS = 15000; // from the answer to the first connection
const DIRECT_MS = 500; // try direct paths first, because each TURN allocation costs the gateway resources
const DISCONNECTED_MS = 2000; // ICE recovers from shorter breaks by itself
const RESTART_MS = 8000; // from the restart to the new connection

/**
 * @typedef {'ended' | 'unreachable' | 'encryption' | 'network' | 'stopped'} Cause
 */

/**
 * @param {RTCPeerConnection} pc with both descriptions set
 * @param {import('./session.js').Session} session
 * @param {object} options
 * @param {AbortSignal} options.signal ends the watch with cause "stopped"
 * @param {() => void} options.onUp called on every connect and reconnect
 * @param {() => void} options.onInterrupted called when connectivity is interrupted
 * @param {() => boolean} options.relay enables TURN for the next restart; returns false if there are no servers
 * @param {() => void} options.onChange called when any of the three states changes
 * @returns {Promise<Cause>} resolves when the connection is permanently lost
 */
export function watch(pc, session, { signal, onUp, relay, onInterrupted, onChange }) {
  return new Promise((resolve) => {
    const dtls = [...pc.getReceivers(), ...pc.getSenders()].map((end) => end.transport).find((t) => t) ?? null;
    const listeners = new AbortController();
    let timer = setTimeout(() => end('unreachable'), CONNECT_MS);
    let up = false; // connected now
    let wasUp = false; // connected at least once
    let iceWasUp = false; // ICE connected at least once
    let restarting = false;

    /** @param {Cause} cause */
    function end(cause) {
      clearTimeout(timer);
      listeners.abort();
      resolve(cause);
    }

    /** @param {number} ms @param {() => void} action */
    function setTimer(ms, action) {
      clearTimeout(timer);
      timer = setTimeout(action, ms);
    }

    async function restart() {
      if (restarting || listeners.signal.aborted) return;
      restarting = true;
      setTimer(RESTART_MS, () => end('network'));
      try {
        // Set nothing locally until the gateway accepts, so that a rejected restart leaves the session unchanged (RFC
        // 9725 section 4.3.3).
        const offer = await pc.createOffer({ iceRestart: true });
        const fragment = await session.restart(restartFragment(offer.sdp ?? ''));
        if (listeners.signal.aborted) return;
        const answer = answerAfterRestart(session.answer, fragment);
        await pc.setLocalDescription(offer);
        await pc.setRemoteDescription({ type: 'answer', sdp: answer });
        session.answer = answer;
      } catch {
        if (!up) end('network'); // the session or the gateway is gone, so a new session is needed
      } finally {
        restarting = false;
      }
    }

    function onStateChange() {
      onChange();
      const ice = pc.iceConnectionState;
      iceWasUp ||= ice === 'connected' || ice === 'completed';
      // Firefox fails a connection that has no usable candidate while ICE is still new.
      const failure = iceWasUp ? 'encryption' : 'unreachable';
      if (dtls?.state === 'closed') return end('ended');
      if (dtls?.state === 'failed') return end(failure);
      if (ice === 'failed') {
        if (!wasUp) return end('unreachable');
        if (!restarting) restart();
      } else if (pc.connectionState === 'failed') {
        return end(wasUp ? 'network' : failure);
      } else if (ice === 'disconnected' && up) {
        up = false;
        onInterrupted();
        setTimer(DISCONNECTED_MS, restart);
      } else if ((ice === 'connected' || ice === 'completed') && pc.connectionState === 'connected' && !up) {
        up = wasUp = true;
        clearTimeout(timer);
        onUp();
      }
      return undefined;
    }

    const relayTimer = setTimeout(() => {
      if (!wasUp && ['new', 'checking', 'failed'].includes(pc.iceConnectionState) && relay()) restart();
    }, DIRECT_MS);
    const options = { signal: listeners.signal };
    listeners.signal.addEventListener('abort', () => clearTimeout(relayTimer));
    dtls?.addEventListener('statechange', onStateChange, options);
    pc.addEventListener('iceconnectionstatechange', onStateChange, options);
    pc.addEventListener('connectionstatechange', onStateChange, options);
    // After a change of network, restart without waiting for ICE to time out.
    window.addEventListener('online', () => { if (wasUp) restart(); }, options);
    signal.addEventListener('abort', () => end('stopped'), options);
    if (signal.aborted) end('stopped');
    else onStateChange();
  });
}
