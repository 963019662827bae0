// Browser features that TypeScript's DOM library lacks, and the pages' own global.

interface Window {
  /** Hooks for tests and support; gateway/test/README.md lists them. */
  sluice: Record<string, unknown>;
  /** Set by the build of hls.js that is not a module. */
  Hls?: typeof import('hls.js').default;
  /** A TrustedScriptURL is accepted wherever a string is, so it is declared as one. */
  trustedTypes?: { createPolicy(name: string, rules: { createScriptURL: () => string }): { createScriptURL(input: string): string } };
}

interface HTMLVideoElement {
  /** The date of the time 0, in Safari's own HLS player. */
  getStartDate?(): Date;
  /** iPhones support full screen only on video elements. */
  webkitEnterFullscreen?: () => void;
  webkitDisplayingFullscreen?: boolean;
}

interface VideoFrame {
  /** Clockwise, in degrees. */
  readonly rotation?: number;
}

/** Only Chromium has these two outside of workers. */
declare class MediaStreamTrackProcessor {
  constructor(options: { track: MediaStreamTrack; maxBufferSize?: number });
  readonly readable: ReadableStream<VideoFrame>;
}

declare class MediaStreamTrackGenerator extends MediaStreamTrack {
  constructor(options: { kind: 'video' });
  readonly writable: WritableStream<VideoFrame>;
}
