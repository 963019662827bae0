import { Room } from '@sluicemedia/client';
import { useEffect, useRef, useState } from 'react';
import { fetchToken, server } from './backend';

/** Opens the camera and the microphone until the signal aborts, which may happen while the browser asks the user. */
async function openCamera(signal: AbortSignal): Promise<MediaStream> {
  const stream = await navigator.mediaDevices.getUserMedia({ audio: true, video: { width: 320, height: 180, frameRate: 15 } });
  const stop = () => {
    for (const track of stream.getTracks()) track.stop();
  };
  if (signal.aborted) stop();
  signal.throwIfAborted();
  signal.addEventListener('abort', stop);
  return stream;
}

/** Takes part in a call for as long as it is mounted. */
export function Call({ room }: { room: string }) {
  const videos = useRef<HTMLDivElement>(null);
  const [status, setStatus] = useState('');
  const [blocked, setBlocked] = useState<Room | null>(null);

  useEffect(() => {
    // A Room joins once, so each run of the effect creates its own.
    const call = new Room({ server, room, token: () => fetchToken(room) });
    const closed = new AbortController();
    call.addEventListener('videoadded', ({ detail }) => videos.current?.append(detail.video));
    call.addEventListener('audioblocked', () => setBlocked(call));
    call.addEventListener('statechange', () => {
      setStatus(call.error?.message ?? call.state);
      if (call.state === 'closed') closed.abort(); // by the cleanup, a refusal or a moderator
    });

    async function enter() {
      setStatus('opening the camera');
      const camera = await openCamera(closed.signal);
      await call.join();
      await call.publish(camera);
    }
    enter().catch((error: Error) => {
      if (closed.signal.aborted) return;
      call.close();
      setStatus(error.message);
    });
    return () => call.close();
  }, [room]);

  function startAudio() {
    blocked?.startAudio();
    setBlocked(null);
  }

  return (
    <>
      <p role="status">Call: {status}</p>
      {blocked && <button type="button" onClick={startAudio}>Play sound</button>}
      <div className="videos" ref={videos} />
    </>
  );
}
