/**
 * The offer to trust a certificate that a camera or a server has made itself.
 * @module
 */
import { confirmHarmless } from './widgets.js';

/** Shows the fingerprint that the node has seen, and resolves to whether the user trusts it. @param {import('../../types/api.js').Remote} remote */
export function confirmCertificate({ target, fingerprint, seen_fingerprint: seen = '' }) {
  const detail = [
    fingerprint ? `The certificate of ${target} has changed since you trusted it.` : `The node cannot verify the certificate of ${target}. Many devices make their own.`,
    `Compare its SHA-256 fingerprint with the one in the device’s settings:\n${seen.toUpperCase().match(/../g)?.join(' ')}`,
    'The node sends the password or stream key to the server with this certificate.',
  ];
  return confirmHarmless('Trust this certificate?', detail.join('\n\n'), 'Trust');
}
