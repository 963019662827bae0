// Globals of gateway/gatewaytest/probe.js, which browser tests inject into the pages.

interface Probe {
  started: number | null;
  connections: RTCPeerConnection[];
  posts: number;
  session: string | null;
  frames: number[][];
  presented: number;
  decoded: number[][];
  errors: string[];
  report?: () => Promise<object>;
  pictures?: () => object[];
  restart?: () => Promise<void>;
}

interface Window {
  __probe: Probe;
  __settings: { cell: number; bits?: number; passive: boolean; light: boolean; decoded: boolean; relay: boolean; via?: string; omit: string };
}
