/**
 * The browser client: /client/v1/sluice.js. web/types/sluice.d.ts declares and documents its interface.
 * @module
 */
export * from './player.js';
export { Phone, Room } from './room/index.js';
export { Publisher } from './publisher/index.js';
