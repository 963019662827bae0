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

/** "lowest" shows each frame at once, "smooth" buffers against jitter, and "auto" lets the browser decide. */
export type Latency = 'auto' | 'lowest' | 'smooth';

export interface PlayerOptions {
  /** The node's URL. By default, the node that served the client; the npm package has no default. */
  server?: string | URL;
  room: string;
  token?: Token;
  /** Give it a size in CSS, because its size selects the layer. */
  video: HTMLVideoElement;
  /** By default, the room's program. Only the program falls back to HLS. */
  publication?: string;
  /** "auto", the default, tries WebRTC, and plays HLS for as long as that fails. */
  mode?: 'auto' | 'webrtc' | 'hls';
  /** Asks for a node in this region. */
  region?: string;
  /** By default, the room's. It does not affect HLS. */
  latency?: Latency;
  /** With false, layers larger than the element are allowed. */
  fit?: boolean;
  /** With false, the player starts paused. */
  autoplay?: boolean;
  /** Starts in the room's DVR video. A string is in RFC 3339. */
  from?: Date | string;
  /** With `from`, pauses there. A seek outside that clip, or goLive, removes the limit. */
  to?: Date | string;
}

/** A continuous range of a room's DVR video. */
export interface Span {
  readonly from: Date;
  /** The node's time while the span is growing. */
  readonly to: Date;
  /** Whether it is growing, or waiting for its publisher to return. */
  readonly open: boolean;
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
  /** The language of the room's captions, or ''. */
  readonly captions: string;
}

export interface PlayerEvents {
  /** `state`, `notice`, `error` or `protocol` has changed. */
  statechange: Event;
  layerschange: Event;
  /** `info`, `warning` or `captions` has changed. */
  infochange: Event;
  /** `spans` or `behind` has changed, or a seek has moved `position`. */
  timelinechange: Event;
  /** The browser allows no sound yet, so the video was muted. Unmute it on a click. */
  audioblocked: Event;
}

/** Plays a room. It waits for the stream, reconnects, follows drains and falls back to HLS. */
export class Player extends Emitter<PlayerEvents> {
  /** Throws a TypeError for an invalid option. */
  constructor(options: PlayerOptions);
  readonly state: PlayerState;
  /** Whether it is paused because the browser plays nothing by itself, not even muted. Call play() from a click. */
  readonly autoplayBlocked: boolean;
  /** Why there is no picture. */
  readonly notice: Notice | null;
  /** Why there is no sound, although the publisher sends some. */
  readonly warning: Notice | null;
  /** The response that caused the state, if one did. */
  readonly error: SluiceError | null;
  readonly protocol: 'webrtc' | 'hls';
  /** From a frame's last packet to its display: the median of the last 2 s. Null on HLS, without frames, or if the browser does not tell. */
  readonly displayDelayMs: number | null;
  readonly info: StreamInfo;
  readonly layers: readonly Layer[];
  /** The DVR video that the viewer may watch, oldest first. Empty unless the room has `dvr`, with a publication, and in the mode "webrtc". */
  readonly spans: readonly Span[];
  /** The time of the picture; at live, the node's time. */
  readonly position: Date;
  /** Whether it plays DVR video. */
  readonly behind: boolean;
  /** Whether captions are shown. They need HLS, at its delay: with a publication or the mode "webrtc", setting it throws a TypeError. */
  captions: boolean;
  /** For debugging. Any release may change it. */
  readonly diagnostics: unknown;
  /** Resumes at live or, while behind, at the position. After a failure, it tries again at once. */
  play(): void;
  /** Ends the session, as pausing the video element does. While behind, it keeps the position. */
  pause(): void;
  /** Moves to a time, or to the next span; a time near the present leads to live. Throws a RangeError while `spans` is empty. */
  seek(date: Date | string): void;
  /** Leaves the DVR video, and plays the live stream. */
  goLive(): void;
  /** Resolves to the URL of an MP4 file. It may hold the viewer's key, so do not share it. */
  clipURL(from: Date | string, to: Date | string): Promise<string>;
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
  latency?: Latency;
  /** RFC 3339. */
  from?: string;
  to?: string;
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
  /** A function that replaces a function is only stored for the next use. */
  token: Token;
}

declare global {
  interface HTMLElementTagNameMap { 'sluice-player': PlayerElement }
}

/** What a page may post to its frame of /embed/{room}, once that has loaded. */
export type EmbedCommand =
  | { sluice: 'subscribe' | 'play' | 'pause' | 'mute' | 'unmute' }
  | { sluice: 'live' }
  | { sluice: 'seek'; value: Date | string }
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
  spans: readonly Span[];
  position: Date;
  behind: boolean;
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
  /** Turns the pixels of a turned phone instead of sending their rotation, so that HLS, clips and destinations are upright. */
  upright?: boolean;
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

export interface RoomOptions {
  /** The node's URL; by default, that of the node that served the client. */
  server?: string | URL;
  room: string;
  token?: Token;
  /** The room's password, or the secret of an invite, in place of a token. */
  password?: string;
  invite?: string;
  /** The display name. */
  name?: string;
  /** By default the token's identity, or else a random one. */
  identity?: string;
  /** From Room.generateKey. It encrypts audio, video and chat end to end, whatever the room's settings. */
  key?: string;
  /** Room.admission of an earlier visit with the same identity, to skip the waiting room. */
  admission?: string;
}

export type RoomState = 'idle' | 'connecting' | 'waiting' | 'connected' | 'reconnecting' | 'closed';
export type RoomSource = 'camera' | 'screen';
export type ConnectionQuality = 'measuring' | 'good' | 'fair' | 'poor' | 'lost';

/** A camera with its microphone, a screen, or an encoder's stream. */
export interface RoomPublication {
  /** Its name in the HTTP API. */
  readonly id: string;
  /** The display name of its sender. */
  readonly name: string;
  readonly source: RoomSource;
  readonly local: boolean;
  /** False for a local one that the node does not have yet. */
  readonly live: boolean;
  /** What its sender has switched on. */
  readonly enabled: { audio: boolean; video: boolean };
  /** What a moderator has muted. */
  readonly muted: { audio: boolean; video: boolean };
  /** Whether it is the active speaker's. */
  readonly speaking: boolean;
  /** Whether the user's bandwidth allows only its audio. */
  readonly paused: boolean;
  /** Whether it arrives from its sender's browser, not through the node. */
  readonly direct: boolean;
  /** Of the user's connection for it, or null while its video is not received. */
  readonly quality: ConnectionQuality | null;
  /** The node's diagnosis of the sender's session, or ''. */
  readonly cause: string;
  /** For a local one that is the room's program: why some viewers cannot watch it, or ''. */
  readonly warning: string;
}

/** A person, with all their tabs and devices. */
export interface Participant {
  readonly id: string;
  /** The identity if a token proves it, or else ''. */
  readonly identity: string;
  /** It ends with " (guest)" if the identity is not proved and that of another participant is. */
  readonly name: string;
  readonly local: boolean;
  readonly canPublish: boolean;
  readonly camera: RoomPublication | null;
  readonly screen: RoomPublication | null;
  /** What they have passed to setAttributes. */
  readonly attributes: Readonly<Record<string, unknown>>;
  /** Their participant IDs in the HTTP API, one for each tab. */
  readonly connections: readonly string[];
  /** Their session IDs in the HTTP API. */
  readonly sessions: readonly string[];
}

export interface ChatMessage {
  readonly id: string;
  /** RFC 3339. */
  readonly time: string;
  readonly name: string;
  readonly text: string;
  readonly local: boolean;
  /** Whether it was sent before the user joined. */
  readonly history: boolean;
}

export interface RoomInfo {
  readonly locked: boolean;
  readonly waitingRoom: boolean;
  /** Whether the room requires a key. */
  readonly e2ee: boolean;
  /** The IDs of the recordings in progress. */
  readonly recordings: readonly string[];
  /** Those of them that are shared with the participants. */
  readonly sharedRecordings: readonly string[];
}

export interface PublishingChange {
  readonly source: RoomSource;
  /** "refused" lasts until the next call of publish. */
  readonly state: 'connecting' | 'connected' | 'interrupted' | 'retrying' | 'refused';
  readonly error: SluiceError | null;
  readonly notice: Notice | null;
  /** Milliseconds until the next attempt, while retrying. */
  readonly retryMs: number;
}

export interface RoomEventMap {
  statechange: Event;
  /** Any other property may have a new value. */
  change: Event;
  /** Put the element into the page. It plays the audio and video of the publication with this id. */
  videoadded: CustomEvent<{ id: string; video: HTMLVideoElement }>;
  /** The room has taken the element out of the page. */
  videoremoved: CustomEvent<{ id: string; video: HTMLVideoElement }>;
  /** Once for each chat message, including the history and the user's own. */
  message: CustomEvent<ChatMessage>;
  publishing: CustomEvent<PublishingChange>;
  /** The browser plays nothing until startAudio is called from a click. */
  audioblocked: Event;
  /** About once a second while media arrives with another key, or none. */
  keymismatch: Event;
  /** Each room event of the HTTP API. */
  event: CustomEvent<{ type: string; time?: string; data: Record<string, unknown> }>;
}

/** One visit to a call. It reconnects and renews its token until it is closed, at the latest with the page. */
export class Room extends Emitter<RoomEventMap> {
  constructor(options: RoomOptions);
  static generateKey(): string;
  /** Returns twelve digits for participants to compare. Rejects with "key-invalid" or "encryption-unsupported". */
  static keyCode(key: string, room: string): Promise<string>;
  readonly state: RoomState;
  /** Why the room closed by itself, or null. */
  readonly error: SluiceError | null;
  /** The same for the user, once join has succeeded. */
  readonly notice: Notice | null;
  readonly identity: string;
  readonly grants: readonly string[];
  /** A secret that proves that the user has passed the waiting room, or ''. */
  readonly admission: string;
  readonly info: RoomInfo;
  /** The user, then the others in joining order. Each change replaces the list and its items. */
  readonly participants: readonly Participant[];
  readonly publications: readonly RoomPublication[];
  /** Set while media travels between browsers. The user sends so many copies, each at bitrate (bit/s). */
  readonly direct: { partly: boolean; copies: number; bitrate: number } | null;
  /** Resolves when the user is admitted. Rejects with a SluiceError, or with an AbortError after close. */
  join(): Promise<void>;
  /** Starts to send a stream, or replaces its tracks. The limits (bit/s, frames a second) apply from the start. */
  publish(stream: MediaStream, options?: { source?: RoomSource; maxBitrate?: number; maxFramerate?: number }): Promise<void>;
  unpublish(source?: RoomSource): void;
  /** Switches the microphone or the camera, and tells the others. The choice also applies to streams published later. */
  setEnabled(enabled: { audio?: boolean; video?: boolean }): void;
  /** Changes the user's attributes; null removes one. Not encrypted. */
  setAttributes(patch: Record<string, unknown>): void;
  send(text: string): Promise<void>;
  /** Sends JSON to all, or to one of Participant.connections, as the room event "message". Not encrypted. */
  sendData(kind: string, body: unknown, to?: string): Promise<void>;
  /** Chooses the publications whose video is received, with priorities from 0 to 9. With null, the default, the room chooses. */
  show(publications: readonly { id: string; priority?: number }[] | null): void;
  /** Chooses the speaker; '' is the default one. */
  setOutputDevice(deviceId: string): void;
  startAudio(): void;
  /** Leaves. It does not stop the tracks that were published. */
  close(): void;
}

export interface PhoneOptions {
  server?: string | URL;
  /** It needs an identity and the grant "call". */
  token: Token;
  /** The identities whose presence to follow. */
  watch?: readonly string[];
}

export type PhoneState = 'connecting' | 'connected' | 'reconnecting' | 'closed';
export type CallState = 'ringing' | 'accepted' | 'unavailable' | 'declined' | 'cancelled' | 'missed' | 'ended';

/** A call of the HTTP API, as the user sees it. */
export interface PhoneCall {
  readonly id: string;
  readonly state: CallState;
  readonly from: string;
  /** The caller's display name. */
  readonly name?: string;
  readonly to: readonly string[];
  readonly parties: readonly { identity: string; state: CallState }[];
  readonly room: string;
  readonly direct: 'off' | 'auto';
  readonly data?: Record<string, unknown>;
  readonly created: string;
}

/** A recording that is shared with the user, who took part in it. */
export interface SharedRecording {
  /** Its ID. */
  readonly recording: string;
  readonly room: string;
  /** The call's ID, if the room was that of a call. */
  readonly call?: string;
  /** RFC 3339. */
  readonly started: string;
  readonly duration_ms: number;
}

/** The URLs are signed, so a video element can play them without a token. */
export interface SharedRecordingFiles extends SharedRecording {
  /** The one video of everybody, if that was composed. */
  readonly composite?: { readonly url: string };
  readonly parts: readonly { readonly publication: string; readonly name?: string; readonly url: string }[];
}

export interface PhoneEventMap {
  statechange: Event;
  /** A call has begun or changed, on any of the user's devices. */
  call: CustomEvent<PhoneCall>;
  presence: Event;
  /** `recordings` has gained one. That includes those that were shared while the user was offline. */
  'recording.available': CustomEvent<SharedRecording>;
}

/** Keeps the token's identity online until it is closed, and places and answers its calls. */
export class Phone extends Emitter<PhoneEventMap> {
  constructor(options: PhoneOptions);
  readonly state: PhoneState;
  /** Why the phone closed by itself, or null. */
  readonly error: SluiceError | null;
  /** '' until it has connected. */
  readonly identity: string;
  /** Open and recent calls, by ID. */
  readonly calls: ReadonlyMap<string, PhoneCall>;
  /** Whether each watched identity is online. */
  readonly online: ReadonlyMap<string, boolean>;
  /** The newest 20 that are shared with the user, newest first. */
  readonly recordings: readonly SharedRecording[];
  watch(identities: readonly string[]): void;
  dial(to: readonly string[], options?: { data?: Record<string, unknown>; direct?: 'off' | 'auto'; timeoutMs?: number }): Promise<PhoneCall>;
  /** Answers a call, and returns its room, joined. direct: 'off' keeps the user's address from the others. */
  accept(id: string, options?: { name?: string; key?: string; direct?: 'off' }): Promise<Room>;
  /** Enters an accepted call, as its caller or from another device. The room on the earlier device closes with "call-moved". */
  join(id: string, options?: { name?: string; key?: string }): Promise<Room>;
  /** It has no effect once another device has answered. */
  decline(id: string): Promise<void>;
  /** Cancels or leaves a call, and closes its room. A pending accept or join rejects with an AbortError. */
  hangUp(id: string): Promise<void>;
  /** Resolves to all recordings that were shared with the user in the last 7 days, newest first. */
  listRecordings(): Promise<SharedRecording[]>;
  /** Rejects with the status 404 if the recording was deleted, or is not shared with the user. */
  getRecording(id: string): Promise<SharedRecordingFiles>;
  /** Goes offline. Calls in progress continue. */
  close(): void;
}
