/**
 * Builds the participants and publications of a Room for unit tests.
 * @module
 */
import { Call } from '../assets/client/room/call.js';
import { Membership } from '../assets/client/room/membership.js';
import { modelOf } from '../assets/client/room/model.js';
import { CallMonitor } from '../assets/client/room/monitor.js';

/**
 * Returns a room as a user who publishes a camera sees it.
 * @param {import('../assets/client/room/roster.js').Room} room @param {string} identity @param {Partial<CallMonitor>} [measured]
 */
export function modelFor(room, identity, measured) {
  const membership = Object.assign(new Membership({ base: `${origin}/`, room: 'hall', identity }), { whip: `${origin}/whip/hall`, identity });
  const elements = { video: () => document.createElement('video'), audio: () => new Audio() };
  const call = Object.assign(new Call({ membership, name: 'Me', elements, encrypting: null }), { room, camera: { hasSession: () => false } });
  return modelOf(call, Object.assign(new CallMonitor(), measured));
}
