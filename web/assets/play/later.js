/**
 * What /play loads after its offer, in one file.
 * @module
 */
export { PlayerRoom } from './room.js';
export { Timeline } from './timeline.js';
