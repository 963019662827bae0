/**
 * The player alone: /client/v1/player.js.
 * @module
 */
import { PlayerElement } from './player/element.js';
import { provideHLS } from './player/hlsparts.js';
import * as hlsPlayers from './player/hlsplayers.js';

export { Player } from './player/index.js';
export { Problem as SluiceError } from './problem.js';

provideHLS(hlsPlayers);
// A page may load the clients of several nodes.
if (globalThis.customElements && !customElements.get('sluice-player')) customElements.define('sluice-player', PlayerElement);
