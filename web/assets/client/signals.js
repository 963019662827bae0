/**
 * Waiting and canceling. AbortSignal.any is too new for the browsers that need HLS.
 * @module
 */

/** Returns a controller that also aborts when the signal does. @param {AbortSignal | null} [signal] */
export function childOf(signal) {
  const child = new AbortController();
  signal?.addEventListener('abort', () => child.abort(), { signal: child.signal });
  if (signal?.aborted) child.abort();
  return child;
}

/** Waits, at most until the signal aborts. @param {number} ms @param {AbortSignal} [signal] @returns {Promise<unknown>} */
export function sleep(ms, signal) {
  const wait = childOf(signal);
  return new Promise((resolve) => {
    wait.signal.addEventListener('abort', resolve);
    setTimeout(() => wait.abort(), ms);
    if (wait.signal.aborted) resolve(undefined);
  });
}
