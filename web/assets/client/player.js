/**
 * The player alone: /client/v1/player.js.
 * @module
 */
import { PlayerElement } from './player/element.js';

export { Player } from './player/index.js';
export { Problem as SluiceError } from './problem.js';

// A page may load the clients of several nodes.
if (globalThis.customElements && !customElements.get('sluice-player')) customElements.define('sluice-player', PlayerElement);
