// The browser client of Sluice, version 1. Later releases only add to what is declared here.

/** A bearer token, or a function that the client calls whenever it needs a new one. */
export type Token = string | (() => string | Promise<string>);

/** A message for the user, in English. Its wording may change. */
export interface Notice {
  title: string;
  /** The cause, or ''. */
  detail: string;
  /** What the user can do, or ''. */
  next: string;
}

/** An error response from the node, or the lack of any response. */
export class SluiceError extends Error {
  private constructor();
  /** The HTTP status, or 0 without a response. */
  readonly status: number;
  /** The name of the problem type, such as "not-live", or ''. */
  readonly problem: string;
  /** The explanation for developers, or ''. */
  readonly detail: string;
}

declare class Emitter<Events> extends EventTarget {
  addEventListener<Type extends keyof Events & string>(type: Type, listener: (event: Events[Type]) => void, options?: boolean | AddEventListenerOptions): void;
  addEventListener(type: string, listener: EventListenerOrEventListenerObject | null, options?: boolean | AddEventListenerOptions): void;
  removeEventListener<Type extends keyof Events & string>(type: Type, listener: (event: Events[Type]) => void, options?: boolean | EventListenerOptions): void;
  removeEventListener(type: string, listener: EventListenerOrEventListenerObject | null, options?: boolean | EventListenerOptions): void;
}

export type { Emitter };

// Playing and publishing

export interface PlayerOptions {
  /** The node's URL. By default, the node that served the client; the npm package has no default. */
  server?: string | URL;
  room: string;
  token?: Token;
  /** Give it a size in CSS, because its size selects the layer. */
  video: HTMLVideoElement;
  /** By default, the room's program. Only the program falls back to HLS. */
  publication?: string;
  /** "auto", the default, tries WebRTC and falls back to HLS. */
  mode?: 'auto' | 'webrtc' | 'hls';
  /** Asks for a node in this region. */
  region?: string;
  /** With false, layers larger than the element are allowed. */
  fit?: boolean;
  /** With false, the player starts paused. */
  autoplay?: boolean;
}

/** The player leaves every state by itself, except "paused", "failed" and "closed". */
export type PlayerState = 'connecting' | 'waiting' | 'playing' | 'audio-only' | 'stalled' | 'reconnecting' | 'paused' | 'failed' | 'closed';

/** A size in which the video can be received. */
export interface Layer {
  readonly id: string;
  /** For a menu, such as "720p". */
  readonly label: string;
  /** 0 if unknown. */
  readonly width: number;
  readonly height: number;
  /** False while the publisher does not send it. */
  readonly available: boolean;
  readonly playing: boolean;
  /** No layer is selected while the choice is automatic. */
  readonly selected: boolean;
}

export interface StreamInfo {
  /** The room's title, or ''. */
  readonly title: string;
  /** The URL of the room's poster, or ''. */
  readonly poster: string;
  /** The number of viewers; 0 while the player is not connected. */
  readonly audience: number;
}

export interface PlayerEvents {
  /** `state`, `notice`, `error` or `protocol` has changed. */
  statechange: Event;
  layerschange: Event;
  infochange: Event;
  /** The browser allows no sound yet, so the video was muted. Unmute it on a click. */
  audioblocked: Event;
}

/** Plays a room. It waits for the stream, reconnects, follows drains and falls back to HLS. */
export class Player extends Emitter<PlayerEvents> {
  /** Throws a TypeError for an invalid option. */
  constructor(options: PlayerOptions);
  readonly state: PlayerState;
  /** Why there is no picture. */
  readonly notice: Notice | null;
  /** The response that caused the state, if one did. */
  readonly error: SluiceError | null;
  readonly protocol: 'webrtc' | 'hls';
  readonly info: StreamInfo;
  readonly layers: readonly Layer[];
  /** For debugging. Any release may change it. */
  readonly diagnostics: unknown;
  /** Resumes at live, or tries again at once. */
  play(): void;
  /** Ends the session, as pausing the video element does. */
  pause(): void;
  /** '' restores the automatic choice. Throws a RangeError for an unknown layer. */
  selectLayer(id: string): void;
  /** Plays a publication, or with '' the program. After a fallback, it tries WebRTC again. */
  selectPublication(publication: string): void;
  /** Renews the session's token, or tries again after a failure. */
  setToken(token: Token): void;
  /** Resolves to null without a WebRTC connection. */
  getStats(): Promise<RTCStatsReport | null>;
  /** Ends the session and releases the video element. */
  close(): void;
}

/** The attributes of `<sluice-player>`. */
export interface PlayerAttributes {
  server?: string;
  room?: string;
  token?: string;
  publication?: string;
  mode?: 'auto' | 'webrtc' | 'hls';
  region?: string;
  /** Replaces the room's poster. */
  poster?: string;
  muted?: boolean;
  noautoplay?: boolean;
  nocontrols?: boolean;
}

/** `<sluice-player>`, which also fires the events of its player. */
export interface PlayerElement extends HTMLElement {
  /** Null unless the element is in a document and names a room. Changes take effect in a microtask. */
  readonly player: Player | null;
  readonly video: HTMLVideoElement;
  token: Token;
}

declare global {
  interface HTMLElementTagNameMap { 'sluice-player': PlayerElement }
}

/** What a page may post to its frame of /embed/{room}, once that has loaded. */
export type EmbedCommand =
  | { sluice: 'subscribe' | 'play' | 'pause' | 'mute' | 'unmute' }
  | { sluice: 'volume'; value: number }
  | { sluice: 'layer'; value: string }
  | { sluice: 'token'; value: string };

/** What the frame posts after each command and, from the first command on, after each change. */
export type EmbedMessage =
  | EmbedStatus
  | { sluice: 'error'; command: string; message: string };

export interface EmbedStatus {
  sluice: 'status';
  state: PlayerState;
  protocol: 'webrtc' | 'hls';
  /** That of the player's error, or ''. */
  problem: string;
  info: StreamInfo;
  layers: readonly Layer[];
  muted: boolean;
  volume: number;
}

export interface PublisherOptions {
  /** As for the player. */
  server?: string | URL;
  room: string;
  token?: Token;
  /** Its first audio and video tracks are sent. The publisher never stops them. */
  stream: MediaStream;
  /** By default "main". */
  publication?: string;
  /** Allows only "h264", "vp8", "vp9" or "av1". By default, H264 is preferred. */
  codec?: string;
  /** Of the video, in bit/s. */
  maxBitrate?: number;
  maxFramerate?: number;
  /** Also sends smaller sizes of video that is at least 640 pixels wide. */
  simulcast?: boolean;
  stereo?: boolean;
}

export type PublisherState = 'connecting' | 'live' | 'reconnecting' | 'failed' | 'closed';

export interface PublisherEvents {
  /** `state`, `notice` or `error` has changed. */
  statechange: Event;
}

/** Publishes a stream until it is closed or the user leaves the page. It reconnects and follows drains. */
export class Publisher extends Emitter<PublisherEvents> {
  /** Throws a TypeError for an invalid option. */
  constructor(options: PublisherOptions);
  readonly state: PublisherState;
  /** Why it is not live, or what the node finds wrong with the live stream. */
  readonly notice: Notice | null;
  /** The response that caused the state, if one did. */
  readonly error: SluiceError | null;
  /** For debugging. Any release may change it. */
  readonly diagnostics: unknown;
  /** Sends other tracks in the same session. */
  setStream(stream: MediaStream): Promise<void>;
  /** 0 removes the limit. */
  setMaxBitrate(maxBitrate: number): Promise<void>;
  /** Renews the session's token, or tries again after a failure. */
  setToken(token: Token): void;
  getStats(): Promise<RTCStatsReport | null>;
  close(): void;
}

// Calls
