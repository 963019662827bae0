/**
 * The one place where the pages create peer connections, so that an encrypted call cannot miss one.
 * @module
 */
import { keyInLink } from './links.js';
import { encryptedRoom } from './problem.js';

/** @type {((configuration: RTCConfiguration) => RTCPeerConnection) | null} */
let createEncrypting = null;

/**
 * @param {RTCConfiguration} configuration
 * @returns {RTCPeerConnection} one that encrypts its frames if the call is encrypted
 * @throws {import('./problem.js').Problem} if the link has a key that the page does not use
 */
export function createPeerConnection(configuration) {
  if (createEncrypting) return createEncrypting(configuration);
  if (keyInLink() !== null) throw encryptedRoom();
  return new RTCPeerConnection(configuration);
}

/** Sets how all later peer connections of the page are created. @param {NonNullable<typeof createEncrypting>} create */
export function encryptPeerConnections(create) {
  createEncrypting = create;
}

/** @returns {boolean} whether new peer connections encrypt their frames */
export const isEncrypting = () => createEncrypting !== null;
