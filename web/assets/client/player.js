/**
 * The player alone: /client/v1/player.js.
 * @module
 */
export { Problem as SluiceError } from './problem.js';
