// The fields of the HTTP API that the pages read. openapi.yaml is the reference.
import type { PhoneCall, SharedRecording } from './sluice.js';
import type { Layer } from '../assets/client/layers.js';

/** What a problem means for a viewer, a publisher or a participant. */
export interface Advice {
  title: string;
  detail: string;
  next?: string;
  ask_token?: boolean;
}

export interface List<T> {
  items?: T[];
  next?: string | null;
  unreachable?: string[];
}

// Several pages of a list, combined.
export interface Listing<T> {
  items: T[];
  more: boolean;
  unreachable: string[];
}

export interface RoomTotals {
  rooms: number;
  live: number;
  publications: number;
  audience: number;
  health: Record<string, { rooms: number; first: { name: string; title: string }[] }>;
}

export interface Room {
  name: string;
  wait: boolean;
  conflict: string;
  max_publications: number;
  max_viewers: number;
  history: number;
  record: string;
  urls: { whip: string; rtmp?: string; srt?: string; rtsp?: string };
  live: boolean;
  health?: Health['verdict'] | null;
  locked: boolean;
  program: string | null;
  publications: number;
  viewers: number;
  protected: boolean;
  members: string[];
  public: boolean;
  guests: string[];
  member_proof: 'token' | 'name';
  warnings: string[];
  transcode: string;
  hls: boolean;
  dvr: DVR | null;
  reconnect_window: number;
  captions: string | null;
  rtsp: boolean;
  latency: string;
  title: string;
  poster: string;
  listed: boolean;
  audience: number;
  direct: string;
  waiting_room: boolean;
  e2ee: boolean;
  program_audio: string | null;
  backup: string | null;
  mix: Mix | null;
  on_air: { video: string | null; audio: string | null; backup: boolean };
}

// The state of a transcoder, of a mix, or of one track in a mix.
export interface JobStatus {
  state: string;
  reason?: string | null;
  detail?: string;
  node?: string;
}

export interface MixStatus extends JobStatus {
  sources?: { name: string; audio?: JobStatus; video?: JobStatus }[];
}

export interface Mix {
  name: string;
  layout: string;
  sources: string[];
  height: number;
}

// What a request can set. An empty password or member_proof means none, or the node's default.
export interface RoomSettings extends Required<Omit<Room, 'live' | 'health' | 'publications' | 'viewers' | 'audience' | 'protected' | 'warnings' | 'urls' | 'member_proof' | 'on_air'>> {
  password: string;
  member_proof: string;
}

export type RoomInfo = Required<Pick<Room, 'name' | 'title' | 'poster' | 'live' | 'audience'>>;

export type RoomChange = { [Field in keyof RoomSettings]?: RoomSettings[Field] | null };

export interface DVR {
  keep: number;
  viewers: boolean;
}

export interface Timeline {
  items: { from: string; to: string; open: boolean }[];
  next?: string | null;
  now: string;
  keep?: number;
}

/** Some DVR video. Its times are valid only if it has bytes. */
export interface Amount {
  bytes: number;
  from: string;
  to: string;
}

export interface RoomStorage {
  title?: string;
  room: string;
  exists: boolean;
  dvr: Amount;
  orphans: Amount;
  recordings: { count: number; bytes: number };
}

export interface NodeStorage {
  node: string;
  dvr_bytes: number;
  dvr_limit_bytes: number;
  dvr_free_bytes: number | null;
  dvr_disk_bytes?: number | null;
  recordings_free_bytes: number | null;
}

export type Storage = Listing<RoomStorage> & { nodes: NodeStorage[]; store: { foreign: boolean } | null };

export interface Me {
  authentication: boolean;
  identity: string;
  name: string;
  grants: string[];
  ffmpeg?: boolean;
  rtmp?: string;
}

/** Why the tracks of an encoder are not converted: "no-ffmpeg" or "not-converted". */
export interface Faults {
  audio?: string;
  video?: string;
}

export interface Cluster {
  leader: string | null;
  quorum: boolean;
  version_skew: number;
}

export interface Node {
  id: string;
  url: string;
  role: 'voter' | 'member';
  state: 'up' | 'draining' | 'dead';
  heard: boolean;
  inc: number;
  load: number;
  full: boolean;
  rooms: number;
  sessions: number;
  region?: string;
  version?: string;
  reload_error?: string;
  overload?: string;
  history?: { end: string; load: number[]; received: number[]; sent: number[] };
  memory?: { usage: number; rooms: { name: string; bytes: number }[] };
}

export interface Drain {
  phase: 'none' | 'moving' | 'leaving' | 'closing' | 'drained';
  rooms_left: number;
  sessions_left: number;
  plain_publishers: number;
  eta_s: number;
}

export interface WebhookStatus {
  id: string;
  url: string;
  state: 'well' | 'away';
  next_try: string | null;
  backlog: number;
  oldest: string | null;
  sent: number;
  failed: Record<string, number>;
  last_success: string | null;
  last_failure: string | null;
  last_error: string | null;
  dead: number;
}

export interface Webhook extends WebhookStatus {
  nodes: Record<string, WebhookStatus>;
}

export interface DeadLetter {
  id: string;
  webhook: string;
  room: string;
  event: { type?: string };
  died: string;
  reason: 'refused' | 'expired' | 'overflow';
  error: string | null;
  tries: number;
}

export interface Pong {
  webhook: string;
  ok: boolean;
  took_ms: number;
  error: string | null;
}

export interface Revocation {
  id: string;
  token_id?: string;
  identity?: string;
  room?: string;
  before?: string;
  expires?: string | null;
}

export interface Invite {
  id: string;
  name?: string;
  expires: string;
  grants: string[];
}

export interface StreamKey {
  id: string;
  name: string;
  identity: string;
  creator: string;
  created: string;
}

/** A source, which has on_demand, or a destination, which has enabled. */
export interface Remote {
  name: string;
  publication: string | null;
  target: string;
  on_demand?: boolean;
  enabled?: boolean;
  state: string;
  cause: string | null;
  detail?: string | null;
  warning?: string | null;
  fingerprint?: string;
  seen_fingerprint?: string;
  node: string | null;
}

export type RemoteKind = 'sources' | 'destinations';

export interface RemoteChange {
  url?: string;
  secret?: string | null;
  fingerprint?: string | null;
  on_demand?: boolean;
  enabled?: boolean;
}

/** The last encoder that the node refused for a room. */
export interface Refusal {
  time: string;
  protocol: string;
  problem: string;
  detail: string;
}

export interface Joined {
  token: string;
  expires: string;
  identity: string;
  whip: string;
  events: string;
  grants: string[];
  ice_servers: RTCIceServer[];
  waiting_room?: boolean;
  e2ee?: boolean;
}

export interface WaitingPerson {
  id: string;
  identity: string;
  name: string;
  claimed: boolean;
}

export interface Track {
  codec: string;
  layers?: { rid: string; width?: number; height?: number; fps?: number; bitrate: number; active: boolean }[];
}

export interface Publication {
  name: string;
  session: string;
  identity?: string;
  live: boolean;
  muted?: { audio: boolean; video: boolean };
  since: string;
  transcode?: JobStatus;
  tracks?: Track[];
}

export interface Status {
  state: string;
  cause?: string | null;
  advice?: { title: string; next: string } | null;
  layer?: Layer | null;
  warning?: { title: string; next: string };
  tracks?: Track[];
  rtp_offset?: number;
}

export interface Session extends Status {
  id: string;
  role: string;
  publication?: string;
  identity?: string;
  name?: string;
  claimed?: boolean;
  expires?: string;
  preview?: boolean;
  protocol?: string;
  transport?: string;
  since: string;
  stats?: { rtt_ms?: number; loss?: number; bitrate?: number; jitter_ms?: number; freezes?: number };
}

export interface Gap {
  kind: string;
  reason: string;
  at_ms: number;
  ms: number;
  packets?: number;
}

export interface Part {
  n: number;
  publication: string;
  name?: string;
  rid?: string;
  format: string;
  start_ms: number;
  duration_ms: number;
  bytes: number;
  sha256?: string;
  url?: string;
  thumbnail_url?: string;
  tracks: { kind: string; codec: string; frames: number; width?: number; height?: number }[];
  missing: Gap[];
}

export interface Recording {
  id: string;
  state: string;
  publication?: string;
  started: string;
  duration_ms: number;
  bytes: number;
  complete: boolean;
  auto?: boolean;
  interrupted?: boolean;
  cause?: string;
  error?: string;
  omitted?: string[];
  parts: Part[];
  share?: boolean;
  compose?: string;
  composite?: Composite;
}

export interface Composite {
  state: string;
  layout: string;
  attempt: number;
  progress: number;
  omitted?: string[];
  error?: string;
  url?: string;
  bytes?: number;
  sha256?: string;
  duration_ms?: number;
  width?: number;
  height?: number;
}

export interface Presence {
  identity: string;
  online: boolean;
}

export interface PhoneSnapshot {
  calls: Call[];
  missed?: { from: string; created: string }[];
  presence: Presence[];
  recordings: SharedRecording[];
}

// A call, as one of its parties sees it.
export interface Call extends PhoneCall {
  version: number;
}

export interface Health {
  verdict: 'good' | 'offline' | 'encoder' | 'node' | 'viewers';
  evidence: string;
  remedy?: string;
  cause?: string;
  repaired?: boolean;
  encoder: {
    video: { codec: string; width: number; height: number; fps: number; bitrate: number; keyframe_interval_ms: number } | null;
    audio: { codec: string; bitrate: number } | null;
  } | null;
  history: { end: string | null; bitrate: number[]; fps: number[]; gap_ms: number[]; loss: number[]; audience: number[] };
}
