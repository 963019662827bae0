/**
 * Holds hlsplayers.js. The public client has it from the start, because its methods do not wait. In the pages' bundles,
 * shared/lazyhls.js takes the place of this module.
 * @module
 */
export * from './hlsplayers.js';

/** Resolves when the other exports can be used. */
export async function loadHLS() {}
