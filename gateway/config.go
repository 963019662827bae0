package gateway

import (
	"net/netip"
	"time"

	"github.com/sluicemedia/sluice/internal/base/env"
	"github.com/sluicemedia/sluice/internal/base/flagvalue"
)

// Config configures a node. The struct tags define the user interface: name is the flag
// and the key in the configuration file, group, help and default appear in the generated
// documentation, and reload marks settings that take effect without a restart.
type Config struct {
	HTTP          string        `name:"http" group:"Network" default:"127.0.0.1:8080" placeholder:"HOST:PORT" help:"Listen address for WHIP, WHEP, the control API and the pages. Port 0 selects a free port."`
	TLSCert       string        `name:"tls-cert" group:"HTTPS" placeholder:"FILE" reload:"yes" help:"PEM certificate chain; enables HTTPS on --http. Reloaded when the file changes."`
	TLSKey        string        `name:"tls-key" group:"HTTPS" placeholder:"FILE" reload:"yes" help:"PEM private key of --tls-cert."`
	ACMEDomains   []string      `name:"acme-domains" group:"HTTPS" placeholder:"NAME,..." help:"Host names to obtain and renew certificates for with ACME; enables HTTPS on --http. For each name, port 443 must reach --http, or port 80 must reach --http-redirect. Setting this accepts the CA's terms of service (docs/https.md)."`
	ACMEEmail     string        `name:"acme-email" group:"HTTPS" placeholder:"ADDRESS" help:"Contact email address for the ACME account."`
	ACMEDirectory string        `name:"acme-directory" group:"HTTPS" default:"https://acme-v02.api.letsencrypt.org/directory" placeholder:"URL" help:"ACME directory URL of the certificate authority."`
	ACMECA        string        `name:"acme-ca" group:"HTTPS" placeholder:"FILE" help:"PEM root certificates that verify --acme-directory, for a private CA. Empty: the system roots."`
	HTTPRedirect  string        `name:"http-redirect" group:"HTTPS" placeholder:"HOST:PORT" help:"Listen address for plain HTTP, such as :80, which redirects to HTTPS and serves the challenges for --acme-domains. Empty: disabled."`
	HTTPSOnly     bool          `name:"https-only" group:"HTTPS" default:"false" help:"Accept only requests that a proxy in --trusted-proxies received over HTTPS, according to X-Forwarded-Proto. A node with its own certificate always requires HTTPS."`
	HSTS          time.Duration `name:"hsts" group:"HTTPS" default:"0s" placeholder:"DURATION" help:"How long browsers must use HTTPS for this host, on all its ports (Strict-Transport-Security). Browsers cache the policy, so start with a few minutes. 0: disabled."`

	Media      string   `name:"media" group:"Network" placeholder:"[IP]:PORT" help:"Listen address for media; UDP and TCP share the port. Empty: the host of --http, port 8189."`
	TURN       string   `name:"turn" group:"Network" default:":3478" placeholder:"[HOST]:PORT" help:"Listen address for STUN and TURN over UDP and TCP, for clients whose network blocks direct media. It relays only to this cluster's media ports. The host defaults to that of --media. Off or empty: disabled."`
	TURNTLS    string   `name:"turn-tls" group:"Network" placeholder:"[HOST]:PORT" help:"Listen address for TURN over TLS, for networks that block everything else. Requires a certificate. Off or empty: disabled."`
	TURNPorts  string   `name:"turn-relay-ports" group:"Network" default:"49152-65535" placeholder:"FIRST-LAST" help:"UDP port range from which TURN relays to the media ports of other nodes. A standalone node does not open these ports."`
	Admin      string   `name:"admin" group:"Network" default:"127.0.0.1:9090" placeholder:"HOST:PORT" help:"Listen address for metrics, pprof and health checks. It has no authentication, so keep it private. Off or empty: disabled."`
	Advertise  []string `name:"advertise" group:"Network" placeholder:"HOST[:PORT],..." help:"IPv4 and IPv6 addresses that clients send media to, such as the public and the LAN address of a node behind NAT. Add a port if a router or container publishes the media port under another number. Host names are resolved every 10 s. In a pod, kubernetes:NODE stands for the ExternalIP addresses of a Kubernetes node. Empty: the address of --media or, if that is a wildcard, the present addresses of --interfaces."`
	Interfaces []string `name:"interfaces" group:"Network" default:"!docker*,!br-????????????,!podman*,!virbr*,!lxcbr*,!cni*,!flannel*,!kube-ipvs*" placeholder:"NAME,..." help:"Interfaces whose addresses are advertised when --advertise is empty and --media is a wildcard, such as eth0 or eth*. A leading ! excludes an interface. The default excludes only the bridges of containers and virtual machines."`
	URL        string   `name:"url" group:"Network" placeholder:"URL" help:"Public base URL of the service, used in session URLs. Empty: derived from --http and the name in the certificate."`
	NodeURL    string   `name:"node-url" group:"Network" placeholder:"URL" help:"Public URL of this particular node, used in redirects to it."`
	Data       string   `name:"data" group:"Node" default:"./sluice-data" placeholder:"DIR" help:"Directory for the node's persistent state: its ID, the registry of rooms, keys and revocations, and undelivered webhook events. Each node needs its own directory."`
	File       string   `name:"config" group:"Node" failclosed:"" placeholder:"FILE" file:"no" help:"YAML configuration file. Flags override environment variables, which override the file."`

	AuthTokenFile string `name:"auth-token-file" group:"Authentication" failclosed:"" placeholder:"FILE" reload:"yes" help:"File of static tokens, one per line: token room-pattern grant,grant, optionally followed by name=Display Name. Grants are publish, subscribe, record, moderate, admin, call and all; a pattern is a room or prefix*. Reloaded when the file changes."`
	AuthKeyFile   string `name:"auth-key-file" group:"Authentication" failclosed:"" placeholder:"FILE" reload:"yes" help:"Keys that verify JWTs: HMAC secrets of at least 32 bytes, one on each line, or PEM public keys (RS256, ES256, EdDSA). Reloaded when the file changes."`
	AuthJWKS      string `name:"auth-jwks" group:"Authentication" failclosed:"" placeholder:"URL" help:"URL of a JSON Web Key Set that verifies JWTs (RSA, ECDSA or Ed25519 keys); must be https or loopback. Requires --auth-issuer and --auth-audience. Keys are prefetched, and stay cached for a day if the URL is unreachable."`
	AuthIssuer    string `name:"auth-issuer" group:"Authentication" placeholder:"TEXT" help:"Required iss claim of JWTs verified by --auth-key-file and --auth-jwks. Empty: not checked."`
	AuthAudience  string `name:"auth-audience" group:"Authentication" placeholder:"TEXT" help:"Value that the aud claim of those JWTs must contain. Empty: not checked."`

	AuthGrantsClaim   []string      `name:"auth-grants-claim" group:"Authentication" placeholder:"CLAIM[=PREFIX],..." help:"JWT claims that hold the grants, such as scope or realm_access.roles. Unknown values are ignored, as are values that lack the prefix if one is given. Empty: the claim named can."`
	AuthRoomsClaim    []string      `name:"auth-rooms-claim" group:"Authentication" placeholder:"CLAIM[=PREFIX],..." help:"JWT claims that hold the room patterns, in the format of --auth-grants-claim. Empty: the claim named rooms."`
	AuthAudienceClaim []string      `name:"auth-audience-claim" group:"Authentication" placeholder:"CLAIM,..." help:"JWT claims of which one must contain --auth-audience, such as client_id. Empty: the claim named aud."`
	AuthDefaultRooms  []string      `name:"auth-default-rooms" group:"Authentication" placeholder:"PATTERN,..." help:"Rooms in which a JWT's grants apply if it has no rooms claim: names, prefix*, or * for all. Empty: none."`
	AuthMaxLifetime   time.Duration `name:"auth-max-lifetime" group:"Authentication" default:"24h" placeholder:"DURATION" help:"Maximum time from iat to exp of a JWT, up to 8784h. New revocations last as long, and at least 24h. 0: the default, not unlimited."`

	AuthWebhook           string `name:"auth-webhook" group:"Authentication" failclosed:"" placeholder:"URL" help:"URL of a service that verifies tokens that no other source recognizes; must be https or loopback (docs/access.md#authentication-webhook)."`
	AuthWebhookSecretFile string `name:"auth-webhook-secret-file" group:"Authentication" placeholder:"FILE" reload:"yes" help:"File of secrets that sign requests to --auth-webhook, one per line: whsec_ followed by base64. Requests are signed with every secret, to allow rotation. Reloaded when the file changes."`
	AuthWebhookCalls      bool   `name:"auth-webhook-calls" group:"Authentication" default:"false" help:"Also ask --auth-webhook whom an identity may call, and whose presence it may see (docs/meetings.md#ringing)."`
	AuthWebhookFailOpen   bool   `name:"auth-webhook-fail-open" group:"Authentication" default:"false" help:"Allow any token to publish and subscribe while --auth-webhook is unavailable. By default, tokens that no other source recognizes are then rejected."`

	Open bool `name:"open" group:"Authentication" default:"false" help:"Run without authentication although other machines reach the node, directly or through a proxy, or although its --data was secured."`

	PublicRooms             []string `name:"public-rooms" group:"Access" placeholder:"PATTERN,..." help:"Rooms that can be played without a token: names, prefix*, or * for all. Publishing, chat, events, lists and recordings still require a token."`
	PublicViewersPerAddress int      `name:"public-viewers-per-address" group:"Access" default:"200" placeholder:"N" help:"Maximum number of anonymous viewers of public rooms per IP address (IPv6: per /64) on this node. Loopback is exempt; behind a proxy, set --trusted-proxies. 0: no limit."`
	MemberProof             string   `name:"member-proof" group:"Access" default:"token" enum:"name,token" placeholder:"PROOF" help:"How members join rooms that do not set member_proof. token: with a token for their identity. name: the identity alone is enough, so each member name is a password."`
	CORSOrigins             []string `name:"cors-origins" group:"Access" placeholder:"ORIGIN,..." help:"Origins allowed to use the control API of a node without authentication, besides the node's own origin and loopback; * for all."`

	SessionRequireAuth bool `name:"session-require-auth" group:"Authentication" default:"false" help:"Require a token on session URLs too. By default the URL is sufficient, because several encoders send DELETE without a token. An invalid token is always rejected."`
	AuthAllowBare      bool `name:"auth-allow-bare" group:"Authentication" default:"false" help:"Accept an Authorization header that holds only the token, without the Bearer scheme, as some players send it."`
	AuthAllowQuery     bool `name:"auth-allow-query" group:"Authentication" default:"false" help:"Accept a token in the ?token= parameter of WHIP, WHEP and HLS playlist URLs, for clients that cannot send headers. The node does not log URLs, but proxies and browsers do."`

	ICEServersFile   string        `name:"ice-servers-file" group:"Clients" placeholder:"FILE" reload:"yes" help:"File of additional STUN and TURN servers, sent to clients in Link headers. One per line: URI, URI username credential, or URI secret=TEXT to derive credentials from a secret shared with the TURN server. Reloaded when the file changes."`
	PatchLenient     bool          `name:"patch-lenient" group:"Clients" default:"false" help:"Accept candidates in a PATCH without If-Match if it carries the current ICE credentials. Web clients that predate RFC 9725 omit the header. A malformed PATCH then gets 400 instead of 428."`
	RelativeLocation bool          `name:"relative-location" group:"Clients" default:"false" help:"Give the Location of a new session as a path, unless its offer was redirected. Some mobile libraries append it to the server's URL."`
	WHEPCounterOffer bool          `name:"whep-counter-offer" group:"Clients" default:"false" help:"Respond to a viewer's offer that cannot be served with 406 and a counter-offer, even if the viewer did not send Prefer: whep-counter-offer. Many players treat 406 as a rejection."`
	WHEPServerOffer  bool          `name:"whep-legacy-server-offer" group:"Clients" default:"false" help:"Respond to an empty WHEP POST with an offer, for players that implement early WHEP drafts."`
	ConsentTimeout   time.Duration `name:"consent-timeout" group:"Clients" default:"30s" placeholder:"DURATION" help:"End a session after this long without a connectivity check, media or RTCP report."`

	TrustedProxies []netip.Prefix `name:"trusted-proxies" group:"Proxy" placeholder:"CIDR,..." help:"Addresses of the reverse proxies in front of the node. Per-address limits then apply to the client address that the proxies report in X-Forwarded-For."`
	FrameAncestors []string       `name:"frame-ancestors" group:"Access" placeholder:"ORIGIN,..." help:"Origins allowed to embed the node's pages in a frame, such as https://example.org. Any site may frame /embed."`

	ProxyProtocol   bool          `name:"proxy-protocol" group:"Proxy" default:"false" help:"Require a PROXY protocol header (version 1 or 2) from --trusted-proxies on every TCP port of HTTP, media and TURN, and take the client's address from it. Other peers connect without one."`
	HTTPMemory      Size          `name:"http-memory" group:"Proxy" default:"0" placeholder:"SIZE" help:"Memory for HTTP connections and requests in progress. Beyond it, the address or room that holds the most gets status 503. 0: a third of the memory limit."`
	HTTPIdleTimeout time.Duration `name:"http-idle-timeout" group:"Proxy" default:"0s" placeholder:"DURATION" help:"How long an idle HTTP connection stays open. It must exceed the idle timeout of a load balancer. 0: 60s, or 620s with --trusted-proxies."`

	Aliases []string `name:"aliases" group:"Clients" keywords:"mediamtx,broadcast-box" placeholder:"NAME,..." help:"Also accept the WHIP and WHEP URLs of other products: mediamtx (/{room}/whip, /{room}/whep), broadcast-box (/api/whip, /api/whep, with the room name or a single-room token as the bearer token)."`

	WebhookURL        []string      `name:"webhook-url" group:"Webhooks" placeholder:"URL,..." help:"Endpoints that receive the events of all rooms as POST requests, signed according to Standard Webhooks (docs/webhooks.md)."`
	WebhookSecretFile string        `name:"webhook-secret-file" group:"Webhooks" placeholder:"FILE" reload:"yes" help:"File of secrets that sign webhooks, one per line: whsec_ followed by base64. Requests are signed with every secret, to allow rotation. Reloaded when the file changes."`
	WebhookEvents     []string      `name:"webhook-events" group:"Webhooks" placeholder:"TYPE,..." help:"Event types to send to webhooks. Empty: all."`
	WebhookMaxAge     time.Duration `name:"webhook-max-age" group:"Webhooks" default:"72h" placeholder:"DURATION" help:"How long to retry an undelivered event before it becomes a dead letter."`

	WebhookEndpointSecrets []string      `name:"webhook-endpoint-secrets" group:"Webhooks" placeholder:"URL=FILE,..." help:"Per-endpoint secret files, used instead of --webhook-secret-file so that one receiver cannot forge requests to another. The URL's query may be omitted. Reloaded when a file changes."`
	WebhookTimeout         time.Duration `name:"webhook-timeout" group:"Webhooks" default:"15s" placeholder:"DURATION" help:"How long an endpoint may take to respond, up to 1m."`
	WebhookTries           int           `name:"webhook-tries" group:"Webhooks" default:"20" placeholder:"N" help:"How many times an endpoint may reject an event, for example with status 500, before the event becomes a dead letter. Later events of the same room wait meanwhile. 0: the default, not unlimited."`
	WebhookMaxWait         time.Duration `name:"webhook-max-wait" group:"Webhooks" default:"10m" placeholder:"DURATION" help:"Maximum delay between delivery attempts, up to 24h. The delay starts at 1s and doubles."`

	DrainDeadline time.Duration `name:"drain-deadline" group:"Node" default:"300s" placeholder:"DURATION" reload:"yes" help:"Maximum time that a stopping node may take to move its rooms to other nodes. A standalone node ends its sessions immediately."`
	DrainEncoders string        `name:"drain-encoders" group:"Node" default:"close" enum:"close,wait" placeholder:"MODE" reload:"yes" help:"What a stopping cluster node does once only publishers that cannot be asked to move are left, such as OBS and ffmpeg. close: close them after 3s and exit. wait: keep relaying them until they end or --drain-deadline nears."`
	ShutdownDelay time.Duration `name:"shutdown-delay" group:"Node" default:"0s" placeholder:"DURATION" help:"Minimum time that a stopping node keeps serving after /readyz starts to fail, so that a load balancer can remove it first. It counts towards --drain-deadline."`
	Node          string        `name:"node" group:"Node" placeholder:"NAME" help:"Name of this node. Empty: generated at the first start and stored in --data."`

	Cluster         string   `name:"cluster" group:"Cluster" placeholder:"HOST:PORT" help:"Address that this node listens on for cluster traffic and advertises to the other nodes, so they must be able to reach the host. Traffic is plaintext on loopback, and otherwise TLS with the cluster's own certificates. Off or empty: standalone."`
	Join            []string `name:"join" group:"Cluster" placeholder:"HOST:PORT,..." help:"Addresses of other nodes in the cluster. One reachable node is enough. The list may include this node, and a name may resolve to several nodes. Names are resolved on every dial."`
	ClusterVoters   []string `name:"cluster-voters" group:"Cluster" placeholder:"NAME,..." help:"Names of the nodes that may vote, at most 100, and the same on each node. Other nodes can then come and go freely: a dead one is forgotten after 30s. Empty: any node may vote."`
	BootstrapExpect int      `name:"bootstrap-expect" group:"Cluster" default:"0" placeholder:"N" help:"Number of new nodes that bootstrap a cluster together: 1, 3 or 5, the same on each node. Ignored once the cluster exists. 0: join an existing cluster."`
	Relay           string   `name:"relay" group:"Cluster" default:"auto" enum:"auto,always,never" placeholder:"WHEN" help:"When to serve viewers of another node's room from a relayed copy of its media. auto: while that node is busy or in another region. always: for all viewers. never: send the viewers to that node."`
	RelayFanout     int      `name:"relay-fanout" group:"Cluster" default:"16" placeholder:"N" help:"Maximum number of nodes that this node relays a room to. Further nodes receive the room from one of those. Each other region gets one more."`

	ClusterCA        string `name:"cluster-ca" group:"Cluster" placeholder:"FILE" help:"PEM certificate of the CA that identifies the cluster's nodes. If the file also holds the CA's private key, as written by sluice cluster init, the node issues its own certificates. Reloaded when the file changes."`
	ClusterCert      string `name:"cluster-cert" group:"Cluster" placeholder:"FILE" help:"Externally issued PEM certificate of this node, with the URI sluice://CLUSTER/NODE. Reloaded when the file changes."`
	ClusterKey       string `name:"cluster-key" group:"Cluster" placeholder:"FILE" help:"PEM private key of --cluster-cert."`
	ClusterTokenFile string `name:"cluster-token-file" group:"Cluster" placeholder:"FILE" help:"File with a join token from sluice cluster token. The node obtains its certificate from a member that has the CA's private key, stores it in --data and renews it."`

	MaxRooms        int `name:"max-rooms" group:"Limits" default:"5000" placeholder:"N" help:"Maximum number of rooms on this node. 0: no limit."`
	MaxPublications int `name:"max-publications" group:"Limits" default:"16" placeholder:"N" help:"Maximum number of publications in a room that sets no limit of its own. 0: no limit."`
	MaxViewers      int `name:"max-viewers" group:"Limits" default:"0" placeholder:"N" help:"Maximum number of viewers in a room that sets no limit of its own. 0: no limit."`

	MemoryLimit Size `name:"memory-limit" group:"Limits" default:"0" placeholder:"SIZE" help:"Memory that the node and its ffmpeg processes may use together. When it runs short, the node throttles or disconnects the client that uses the most. 0: the limit of the container, or else the memory of the machine."`

	MaxEgress string `name:"max-egress" group:"Limits" default:"0" placeholder:"RATE" help:"Outgoing bit rate, with headers, up to which viewers are admitted, such as 900Mbit for a link of 1 Gbit/s. 0: learn it when the link is full."`

	Adapt string `name:"adapt" group:"Clients" default:"on" enum:"on,off,trace" placeholder:"MODE" help:"on: send each viewer the best video layer that its bandwidth allows, down to audio only. off: always send the best layer. trace: like on, and log every decision, about twenty lines per second per viewer."`

	Redundancy string `name:"redundancy" group:"Clients" default:"auto" enum:"auto,off" placeholder:"MODE" help:"auto: send redundant audio and FlexFEC to each viewer that loses packets, while its link and the node have room. off: only retransmit."`
	Simulcast  bool   `name:"simulcast" group:"Clients" default:"true" help:"Accept all layers from a publisher that offers simulcast (RFC 8853). If false, the answer declines simulcast and the publisher sends one layer; OBS then stops if it is configured for several."`

	RecordDir      string        `name:"record-dir" group:"Recording" placeholder:"DIR" help:"Directory for recordings in progress and, without --record-store, for finished ones. Empty: the recordings subdirectory of --data."`
	RecordStore    string        `name:"record-store" group:"Recording" placeholder:"URL" help:"Storage for finished recordings: s3://bucket/prefix, or https://host/bucket/prefix for a self-hosted server. Credentials come from the usual S3 sources (docs/recording.md). Empty: keep them in --record-dir."`
	RecordEndpoint string        `name:"record-endpoint" group:"Recording" placeholder:"URL" help:"Endpoint of an s3:// --record-store. Empty: Amazon S3."`
	RecordRegion   string        `name:"record-region" group:"Recording" placeholder:"NAME" help:"Region of --record-store. Empty: queried from the server."`
	RecordStoreCA  string        `name:"record-store-ca" group:"Recording" placeholder:"FILE" help:"PEM root certificates that verify the server of --record-store, in addition to the system roots."`
	RecordBackup   time.Duration `name:"record-backup" group:"Recording" default:"0s" placeholder:"DURATION" help:"How often running recordings are copied to --record-store, so that they outlive a node and its disk: 2s to 5m. Each copy is one object. 0: never."`
	RecordMinFree  Size          `name:"record-min-free" group:"Recording" default:"2GiB" placeholder:"SIZE" help:"Disk space to keep free. New recordings are rejected and running ones are stopped if finishing them would leave less. Within --data it is at least 64MiB."`
	RecordKeep     time.Duration `name:"record-keep" group:"Recording" default:"0s" placeholder:"DURATION" help:"How long to keep finished recordings, locally and in --record-store. 0: until they are deleted."`
	RecordKeepSize Size          `name:"record-keep-size" group:"Recording" default:"0" placeholder:"SIZE" help:"Maximum total size of this node's finished recordings; the oldest are deleted first. 0: no limit."`
	RecordRotate   time.Duration `name:"record-rotate" group:"Recording" default:"6h" placeholder:"DURATION" help:"Duration after which a recording is finished and a new one continues without a gap. At most 24h."`
	RecordFFmpeg   string        `name:"record-ffmpeg" group:"Recording" off:"off" placeholder:"FILE" help:"Path of the ffmpeg that composes recordings and creates their thumbnails. off: neither. Empty: --ffmpeg."`
	RecordAudio    string        `name:"record-audio" group:"Recording" default:"original" placeholder:"original|opus" help:"original: recordings hold an encoder's AAC unchanged. opus: ffmpeg converts it, and sound is lost while that is too slow."`
	RecordShare    bool          `name:"record-share" group:"Recording" default:"false" help:"Share new recordings, automatic ones included, with those who take part in them. A request can override it with share."`
	RecordRejoin   time.Duration `name:"record-rejoin" group:"Recording" default:"30s" placeholder:"DURATION" help:"How long a recording waits after the last publisher has left, unless the room has set a longer reconnect window. A publisher that returns in time continues the same recording."`

	FFmpeg               string   `name:"ffmpeg" group:"Broadcast" off:"off" placeholder:"FILE" help:"Path of the ffmpeg for transcoding, AAC in and out, mixes and thumbnails. off: none. Empty: ffmpeg from PATH, if present."`
	TranscodeLadder      []string `name:"transcode-ladder" group:"Broadcast" default:"720:2500k,360:700k,180:200k" placeholder:"SIDE:RATE,..." help:"Renditions for rooms with transcode auto: the shorter side in pixels, and the bit rate. Only those well below the source are made."`
	TranscodeEncoder     string   `name:"transcode-encoder" group:"Broadcast" default:"libx264" placeholder:"NAME" help:"The H264 encoder of ffmpeg, such as h264_nvenc or h264_vaapi."`
	TranscodeEncoderArgs string   `name:"transcode-encoder-args" group:"Broadcast" placeholder:"TEXT" help:"Further ffmpeg options for --transcode-encoder, separated by spaces."`
	TranscodeSlots       int      `name:"transcode-slots" group:"Broadcast" default:"0" placeholder:"N" help:"Number of transcoding jobs that this node runs at once. 0: as many as its measured speed allows. -1: none."`
	TranscodeMaxPixels   int      `name:"transcode-max-pixels" group:"Broadcast" default:"8847360" placeholder:"N" help:"Largest video, as width times height, that is decoded for transcoding, mixes, thumbnails and composing. The default is 4096x2160; a higher value also raises the memory limit of ffmpeg."`
	HLSMaxRooms          int      `name:"hls-max-rooms" group:"Broadcast" default:"64" placeholder:"N" help:"Maximum number of rooms that this node packages as HLS at once. Each keeps about 36 s of media in memory."`
	HLSCache             Size     `name:"hls-cache" group:"Broadcast" default:"256MiB" placeholder:"SIZE" help:"Memory for recently requested HLS playlists and segments."`
	DVRDir               string   `name:"dvr-dir" group:"DVR" placeholder:"DIR" help:"Directory for DVR video, which viewers rewind and replay. Each node needs its own. Empty: the dvr subdirectory of --data. To turn DVR on, run sluice rooms update ROOM --dvr 2h."`
	DVRSize              Size     `name:"dvr-size" group:"DVR" default:"0" placeholder:"SIZE" help:"Maximum size of --dvr-dir. At the limit, the node deletes the oldest video in the largest room of the tenant that stores the most. 0: half of the space above --record-min-free."`
	DVRAudio             string   `name:"dvr-audio" group:"DVR" default:"original" placeholder:"original|aac" help:"original: DVR stores Opus unchanged. aac: ffmpeg converts it for older Apple players, televisions and editors, and silence is stored while that is too slow."`
	DVRStore             string   `name:"dvr-store" group:"DVR" placeholder:"URL" help:"Object store for DVR video, such as s3://bucket/dvr. It has the form, server and credentials of --record-store, and another prefix. Empty: keep it in --dvr-dir."`
	HLSJSURL             string   `name:"hlsjs-url" group:"Broadcast" default:"https://cdn.jsdelivr.net/npm/hls.js@1.7.5/dist/hls.min.js" off:"off" placeholder:"URL" help:"Where the node fetches hls.js from when a player first needs it, if this build does not embed it. It accepts only the file of the default, or hls.min.mjs of the same version. off: use only the browser's own HLS."`

	BrandName  string `name:"brand-name" group:"Pages" placeholder:"TEXT" help:"Name in the header and title of the pages, of up to 40 characters. Empty: Sluice."`
	BrandLogo  string `name:"brand-logo" group:"Pages" placeholder:"FILE" help:"Logo and icon of the pages: an SVG, PNG or JPEG image of up to 256 KiB."`
	BrandColor string `name:"brand-color" group:"Pages" placeholder:"TEXT" help:"Color of the pages' buttons and links, such as '#0a7d74'. It is darkened or lightened until text is legible."`

	RTMP               string        `name:"rtmp" group:"Protocols" default:"auto" placeholder:"[HOST]:PORT" help:"Listen address for encoders that publish by RTMP, such as :1935, and by RTMPS if the node has a certificate (docs/encoders.md). Without a host: that of --http. auto: port 1935 of a loopback --http, if that port is free. Off or empty: disabled."`
	SRT                string        `name:"srt" group:"Protocols" placeholder:"[HOST]:PORT" help:"UDP listen address for encoders that publish by SRT, such as :8890. Without a host: that of --http. Off or empty: disabled."`
	SRTLatency         time.Duration `name:"srt-latency" group:"Protocols" default:"120ms" placeholder:"DURATION" help:"How long SRT waits for lost packets, from 20ms to 8s. An encoder may ask for more."`
	SRTPassphraseFile  string        `name:"srt-passphrase-file" group:"Protocols" failclosed:"" placeholder:"FILE" help:"File with a passphrase of 10 to 79 bytes, with which encoders must encrypt SRT."`
	SRTDefaultStreamID string        `name:"srt-default-stream-id" group:"Protocols" placeholder:"ID" help:"Stream ID for SRT encoders that send none, such as publish:ROOM:KEY. Anyone who connects without an ID publishes with its key, so also set a passphrase."`
	RTSP               string        `name:"rtsp" group:"Protocols" placeholder:"[HOST]:PORT" help:"Listen address for players that read rooms by RTSP over TCP, such as :8554 (docs/rtsp.md). Without a host: that of --http. Off or empty: disabled."`
	IngestAudio        string        `name:"ingest-audio" group:"Protocols" default:"original" placeholder:"original|opus" help:"original: an encoder's AAC reaches HLS and destinations unchanged, and Opus is made only while it is needed. opus: it is always converted."`
	IngestAudioBitrate string        `name:"ingest-audio-bitrate" group:"Protocols" default:"128k" placeholder:"RATE" help:"Bit rate of the Opus that ffmpeg makes from AAC and MP3, from 32k to 320k."`
	RepairBFrames      bool          `name:"repair-b-frames" group:"Protocols" default:"true" help:"Encode video with B-frames from RTMP, SRT and sources again while it is watched, also in rooms without transcoding."`
	DialAllow          []string      `name:"dial-allow" reload:"yes" group:"Protocols" placeholder:"CIDR[:PORT],..." help:"Private and loopback addresses that sources and destinations may reach. A node without authentication reaches no others. Removing one does not end its open connections."`
	SecretKeyFile      string        `name:"secret-key-file" group:"Protocols" failclosed:"" placeholder:"FILE" help:"File with a secret of at least 32 bytes, the same on all nodes, that encrypts the stored URLs and secrets of sources and destinations."`

	Analytics            string        `name:"analytics" group:"Analytics" default:"on" enum:"on,off" placeholder:"MODE" help:"on: keep roll-ups of sessions in --data, for /admin and /v1/analytics/summary (docs/analytics.md). off: keep none. Exports do not depend on this."`
	AnalyticsKeep        time.Duration `name:"analytics-keep" group:"Analytics" default:"9600h" placeholder:"DURATION" help:"How long to keep the roll-ups per day. 0: the default."`
	AnalyticsKeepMinutes time.Duration `name:"analytics-keep-minutes" group:"Analytics" default:"192h" placeholder:"DURATION" help:"How long to keep the roll-ups per minute. 0: the default."`
	AnalyticsKeepSize    Size          `name:"analytics-keep-size" group:"Analytics" default:"1GiB" placeholder:"SIZE" help:"Maximum size of the roll-ups on this node. The oldest minutes are deleted first, then the oldest days. 0: the default."`

	AnalyticsCountries  string `name:"analytics-countries" group:"Analytics" placeholder:"FILE" reload:"yes" help:"Database in MaxMind format (.mmdb) that gives the country of a client's address. Reloaded when the file changes. Empty: countries are unknown."`
	AnalyticsIdentities string `name:"analytics-identities" group:"Analytics" default:"hash" enum:"hash,plain,omit" placeholder:"MODE" help:"How identities appear in exported events. hash: as a keyed hash that is equal on all nodes. plain: unchanged. omit: not at all."`

	AnalyticsStore string `name:"analytics-store" group:"Analytics" placeholder:"DIR|URL" help:"Destination of analytics events as Parquet files: a directory, s3://bucket/prefix, or https://host/bucket/prefix (docs/parquet.md). Empty: none."`

	AnalyticsStoreEndpoint string        `name:"analytics-store-endpoint" group:"Analytics" placeholder:"URL" help:"Endpoint of an s3:// --analytics-store. Empty: Amazon S3."`
	AnalyticsStoreRegion   string        `name:"analytics-store-region" group:"Analytics" placeholder:"NAME" help:"Region of the bucket of --analytics-store. Empty: queried from the server."`
	AnalyticsStoreCA       string        `name:"analytics-store-ca" group:"Analytics" placeholder:"FILE" help:"PEM root certificates that verify the server of --analytics-store, in addition to the system roots."`
	AnalyticsStoreInterval time.Duration `name:"analytics-store-interval" group:"Analytics" default:"5m" placeholder:"DURATION" help:"How long events are collected for one Parquet file, from 1s to 24h. A busy node writes earlier."`
	AnalyticsStoreBacklog  Size          `name:"analytics-store-backlog" group:"Analytics" default:"256MiB" placeholder:"SIZE" help:"Maximum size of the events that wait in --data for --analytics-store, at least 1MiB. Beyond it the oldest of the largest room are dropped."`

	KafkaBrokers []string `name:"kafka-brokers" group:"Analytics" placeholder:"HOST:PORT,..." help:"Kafka brokers that receive analytics events (docs/kafka.md). Empty: none."`
	KafkaTopic   string   `name:"kafka-topic" group:"Analytics" default:"sluice.events" placeholder:"NAME" help:"Topic of the analytics events."`

	KafkaOutboxSize   Size   `name:"kafka-outbox-size" group:"Analytics" default:"256MiB" placeholder:"SIZE" help:"Maximum size of the events in --data that wait for Kafka. Beyond it, the oldest of the largest room are dropped."`
	KafkaCompression  string `name:"kafka-compression" group:"Analytics" default:"snappy" enum:"none,gzip,snappy,lz4,zstd" placeholder:"CODEC" help:"Compression of the batches for Kafka: none, gzip, snappy, lz4 or zstd. Azure Event Hubs needs none."`
	KafkaTLS          bool   `name:"kafka-tls" group:"Analytics" default:"false" help:"Connect to the Kafka brokers with TLS. Implied by --kafka-ca and --kafka-cert."`
	KafkaCA           string `name:"kafka-ca" group:"Analytics" placeholder:"FILE" help:"PEM certificates that verify the Kafka brokers. Empty: the system's roots."`
	KafkaCert         string `name:"kafka-cert" group:"Analytics" placeholder:"FILE" help:"PEM client certificate chain, for Kafka brokers that require one."`
	KafkaKey          string `name:"kafka-key" group:"Analytics" placeholder:"FILE" help:"PEM private key of --kafka-cert."`
	KafkaSASL         string `name:"kafka-sasl" group:"Analytics" default:"off" enum:"off,plain,scram-sha-256,scram-sha-512" placeholder:"MECHANISM" help:"SASL mechanism for Kafka: off, plain, scram-sha-256 or scram-sha-512."`
	KafkaUser         string `name:"kafka-user" group:"Analytics" placeholder:"NAME" help:"User name for --kafka-sasl."`
	KafkaPasswordFile string `name:"kafka-password-file" group:"Analytics" placeholder:"FILE" help:"File with the password of --kafka-user. It is read again after a failure, as are the certificates."`

	Region    string   `name:"region" group:"Cluster" placeholder:"NAME" help:"Region of this node. Viewers are served in their own region, and media enters each region once. Empty: none."`
	RegionMap []string `name:"region-map" group:"Cluster" placeholder:"CIDR=REGION,..." help:"Regions of clients by address. A viewer that reaches a node of another region is sent to its own."`

	LogFormat string `name:"log-format" group:"Node" default:"auto" enum:"auto,text,json" placeholder:"FORMAT" help:"Log format: text or json. auto: text on a terminal, otherwise json."`
	LogLevel  string `name:"log-level" group:"Node" default:"info" enum:"debug,info,warn,error" placeholder:"LEVEL" reload:"yes" help:"Minimum level to log: debug, info, warn or error."`

	// OpenAPI is the document served at /openapi.yaml. If it is nil, none is served.
	OpenAPI []byte `kong:"-"`

	// Env is for the command and the tests of this module. Leave it nil.
	Env *env.Env `kong:"-"`
}

// Size is a number of bytes. Settings write it with a unit, such as 50MiB.
type Size int64

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Size) UnmarshalText(text []byte) error {
	n, err := flagvalue.Size(string(text))
	if err == nil {
		*s = Size(n)
	}
	return err
}
