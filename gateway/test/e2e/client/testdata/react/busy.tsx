// Renders the example's player ten times a second. Tokens take 400 ms, and with ?refused they are invalid.
import { StrictMode, useEffect, useState } from 'react';
import { createRoot } from 'react-dom/client';
import { Watch } from './Watch';

const counts = { mounts: 0, renders: 0, tokens: 0, offers: 0 };
Object.assign(window, { counts });

const realFetch = window.fetch;
window.fetch = async (url, init) => {
  if (String(url).includes('/whep/') && init?.method === 'POST') counts.offers++;
  if (!String(url).startsWith('/token')) return realFetch(url, init);
  counts.tokens++;
  await new Promise((resolve) => setTimeout(resolve, 400));
  return location.search === '?refused' ? new Response(crypto.randomUUID()) : realFetch(url, init);
};

function Busy() {
  const [, setTick] = useState(0);
  useEffect(() => {
    counts.mounts++;
    const timer = setInterval(() => setTick((tick) => tick + 1), 100);
    return () => clearInterval(timer);
  }, []);
  useEffect(() => void counts.renders++);
  return <Watch room="demo" />;
}

createRoot(document.querySelector('main')!).render(<StrictMode><Busy /></StrictMode>);

// @ts-expect-error: there is no such mode
export const invalid = <sluice-player mode="dash" />;
