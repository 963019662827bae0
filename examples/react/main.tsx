import { StrictMode, useState } from 'react';
import { createRoot } from 'react-dom/client';
import { Call } from './Call';
import { Watch } from './Watch';

function App() {
  const [inCall, setInCall] = useState(false);
  return (
    <>
      <h1>Sluice in React</h1>
      <Watch room="demo" />
      <button type="button" onClick={() => setInCall(!inCall)}>{inCall ? 'Leave the call' : 'Join the call'}</button>
      {inCall && <Call room="team" />}
    </>
  );
}

createRoot(document.getElementById('root') as HTMLElement).render(<StrictMode><App /></StrictMode>);
