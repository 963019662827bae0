/**
 * Replaces client/player/hlsparts.js in the pages' bundles, which load the HLS player after their offer.
 * @module
 */
/** @import * as Parts from '../client/player/hlsplayers.js' */
import { persist } from '../client/request.js';

/** @type {typeof Parts.HLSPlayer} */
export let HLSPlayer;
/** @type {typeof Parts.PastPlayer} */
export let PastPlayer;
/** @type {typeof Parts.Recovery} */
export let Recovery;
/** @type {typeof Parts.engineFor} */
export let engineFor;
/** @type {typeof Parts.fetchIndex} */
export let fetchIndex;

/** @type {Promise<typeof Parts> | undefined} */
let loading;

/** Resolves when the other exports can be used. */
export async function loadHLS() {
  loading ??= persist(() => import('../client/player/hlsplayers.js'));
  ({ HLSPlayer, PastPlayer, Recovery, engineFor, fetchIndex } = await loading);
}
