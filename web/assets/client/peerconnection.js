/**
 * The one place where the client creates peer connections, so that an encrypted call cannot miss one.
 * @module
 */

/** @typedef {((configuration: RTCConfiguration) => RTCPeerConnection) | null} Encrypting creates the connections of an encrypted call; null in any other */

/** @param {RTCConfiguration} configuration @param {Encrypting} encrypting @returns {RTCPeerConnection} */
export const createPeerConnection = (configuration, encrypting) => (encrypting ? encrypting(configuration) : new RTCPeerConnection(configuration));
