/**
 * What a player needs only for HLS and the stored past. See hlsparts.js.
 * @module
 */
export { engineFor, fetchIndex } from './hlsindex.js';
export { HLSPlayer } from './hlsplayer.js';
export { PastPlayer } from './pastplayer.js';
export { Recovery } from './recovery.js';
