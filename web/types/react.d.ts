// The types of "@sluicemedia/client/react": the player, and <sluice-player> in the JSX of React 19.
import type { DetailedHTMLProps, HTMLAttributes } from 'react';
import type { PlayerAttributes, PlayerElement, PlayerEvents, Token } from './sluice.js';

export type * from './sluice.js';
export { Player, SluiceError } from './sluice.js';

/** React keeps the case of a custom element's events, as in "onstatechange". */
type Listeners = {
  [Type in keyof PlayerEvents as `on${Type}`]?: (event: PlayerEvents[Type] & { currentTarget: PlayerElement }) => void;
};

export interface PlayerProps extends DetailedHTMLProps<HTMLAttributes<PlayerElement>, PlayerElement>, Omit<PlayerAttributes, 'token'>, Listeners {
  token?: Token;
}

declare module 'react' {
  namespace JSX {
    interface IntrinsicElements {
      'sluice-player': PlayerProps;
    }
  }
}
