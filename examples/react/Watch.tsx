import '@sluicemedia/client/react';
import { useState } from 'react';
import { fetchToken, server } from './backend';

/** Plays a room. It needs no cleanup, because removing the element ends its session. */
export function Watch({ room }: { room: string }) {
  const [state, setState] = useState<string>();
  return (
    <>
      <sluice-player
        server={server}
        room={room}
        token={() => fetchToken(room)}
        onstatechange={(event) => setState(event.currentTarget.player?.state)}
        muted
      />
      <p>Player: {state}</p>
    </>
  );
}
