package gateway

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/turnsrv"
)

// Config configures a node. The struct tags define the user interface: name is the flag
// and the key in the configuration file, help and default appear in the generated
// documentation, and reload marks settings that take effect without a restart.
type Config struct {
	HTTP          string        `name:"http" default:"127.0.0.1:8080" placeholder:"HOST:PORT" help:"Listen address for WHIP, WHEP, the control API and the pages. Port 0 selects a free port."`
	TLSCert       string        `name:"tls-cert" placeholder:"FILE" reload:"yes" help:"PEM certificate chain; enables HTTPS on --http. Reloaded when the file changes."`
	TLSKey        string        `name:"tls-key" placeholder:"FILE" reload:"yes" help:"PEM private key of --tls-cert."`
	ACMEDomains   []string      `name:"acme-domains" placeholder:"NAME,..." help:"Host names to obtain and renew certificates for with ACME; enables HTTPS on --http. For each name, port 443 must reach --http, or port 80 must reach --http-redirect. Setting this accepts the CA's terms of service (docs/https.md)."`
	ACMEEmail     string        `name:"acme-email" placeholder:"ADDRESS" help:"Contact email address for the ACME account."`
	ACMEDirectory string        `name:"acme-directory" default:"https://acme-v02.api.letsencrypt.org/directory" placeholder:"URL" help:"ACME directory URL of the certificate authority."`
	ACMECA        string        `name:"acme-ca" placeholder:"FILE" help:"PEM root certificates that verify --acme-directory, for a private CA. Empty: the system roots."`
	HTTPRedirect  string        `name:"http-redirect" placeholder:"HOST:PORT" help:"Listen address for plain HTTP, such as :80, which redirects to HTTPS and serves the challenges for --acme-domains. Empty: disabled."`
	HTTPSOnly     bool          `name:"https-only" default:"false" help:"Accept only requests that a proxy in --trusted-proxies received over HTTPS, according to X-Forwarded-Proto. A node with its own certificate always requires HTTPS."`
	HSTS          time.Duration `name:"hsts" default:"0s" placeholder:"DURATION" help:"How long browsers must use HTTPS for this host, on all its ports (Strict-Transport-Security). Browsers cache the policy, so start with a few minutes. 0: disabled."`

	Media      string   `name:"media" placeholder:"[IP]:PORT" help:"Listen address for media; UDP and TCP share the port. Empty: the host of --http, port 8189."`
	TURN       string   `name:"turn" default:":3478" placeholder:"[HOST]:PORT" help:"Listen address for STUN and TURN over UDP and TCP, for clients whose network blocks direct media. It relays only to this cluster's media ports. The host defaults to that of --media. Off or empty: disabled."`
	TURNTLS    string   `name:"turn-tls" placeholder:"[HOST]:PORT" help:"Listen address for TURN over TLS, for networks that block everything else. Requires a certificate. Off or empty: disabled."`
	TURNPorts  string   `name:"turn-relay-ports" default:"49152-65535" placeholder:"FIRST-LAST" help:"UDP port range from which TURN relays to the media ports of other nodes. A standalone node does not open these ports."`
	Admin      string   `name:"admin" default:"127.0.0.1:9090" placeholder:"HOST:PORT" help:"Listen address for metrics, pprof and health checks. It has no authentication, so keep it private. Off or empty: disabled."`
	Advertise  []string `name:"advertise" placeholder:"HOST,..." help:"IPv4 and IPv6 addresses that clients send media to, such as the public addresses of a node behind NAT or in a container. Host names are resolved at startup. Empty: the address of --media or, if that is a wildcard, the addresses of --interfaces."`
	Interfaces []string `name:"interfaces" default:"!docker*,!br-????????????,!podman*,!virbr*,!lxcbr*,!cni*,!flannel*,!kube-ipvs*" placeholder:"NAME,..." help:"Interfaces whose addresses are advertised when --advertise is empty and --media is a wildcard, such as eth0 or eth*. A leading ! excludes an interface. The default excludes only the bridges of containers and virtual machines."`
	URL        string   `name:"url" placeholder:"URL" help:"Public base URL of the service, used in session URLs. Empty: derived from --http and the name in the certificate."`
	NodeURL    string   `name:"node-url" placeholder:"URL" help:"Public URL of this particular node, used in redirects to it."`
	Data       string   `name:"data" default:"./sluice-data" placeholder:"DIR" help:"Directory for the node's persistent state: its ID, the registry of rooms, keys and revocations, and undelivered webhook events. Each node needs its own directory."`
	File       string   `name:"config" failclosed:"" placeholder:"FILE" file:"no" help:"YAML configuration file. Flags override environment variables, which override the file."`

	AuthTokenFile string `name:"auth-token-file" failclosed:"" placeholder:"FILE" reload:"yes" help:"File of static tokens, one per line: token room-pattern grant,grant, optionally followed by name=Display Name. Grants are publish, subscribe, record, moderate, admin and all; a pattern is a room or prefix*. Reloaded when the file changes."`
	AuthKeyFile   string `name:"auth-key-file" failclosed:"" placeholder:"FILE" reload:"yes" help:"Key that verifies JWTs: an HMAC secret of at least 32 bytes, or PEM public keys (RS256, ES256, EdDSA). Reloaded when the file changes."`
	AuthJWKS      string `name:"auth-jwks" failclosed:"" placeholder:"URL" help:"URL of a JSON Web Key Set that verifies JWTs (RSA, ECDSA or Ed25519 keys); must be https or loopback. Keys are prefetched, and stay cached for a day if the URL is unreachable."`
	AuthIssuer    string `name:"auth-issuer" placeholder:"TEXT" help:"Required iss claim of JWTs verified by --auth-key-file and --auth-jwks. Empty: not checked."`
	AuthAudience  string `name:"auth-audience" placeholder:"TEXT" help:"Value that the aud claim of those JWTs must contain. Empty: not checked."`

	AuthGrantsClaim   []string      `name:"auth-grants-claim" placeholder:"CLAIM[=PREFIX],..." help:"JWT claims that hold the grants, such as scope or realm_access.roles. Unknown values are ignored, as are values that lack the prefix if one is given. Empty: the claim named can."`
	AuthRoomsClaim    []string      `name:"auth-rooms-claim" placeholder:"CLAIM[=PREFIX],..." help:"JWT claims that hold the room patterns, in the format of --auth-grants-claim. Empty: the claim named rooms."`
	AuthAudienceClaim []string      `name:"auth-audience-claim" placeholder:"CLAIM,..." help:"JWT claims of which one must contain --auth-audience, such as client_id. Empty: the claim named aud."`
	AuthDefaultRooms  []string      `name:"auth-default-rooms" placeholder:"PATTERN,..." help:"Rooms in which a JWT's grants apply if it has no rooms claim: names, prefix*, or * for all. Empty: none."`
	AuthMaxLifetime   time.Duration `name:"auth-max-lifetime" default:"24h" placeholder:"DURATION" help:"Maximum time from iat to exp of a JWT, up to 8784h. New revocations last as long, and at least 24h. 0: the default, not unlimited."`

	AuthWebhook           string `name:"auth-webhook" failclosed:"" placeholder:"URL" help:"URL of a service that verifies tokens that no other source recognizes; must be https or loopback (docs/authentication.md)."`
	AuthWebhookSecretFile string `name:"auth-webhook-secret-file" placeholder:"FILE" reload:"yes" help:"File of secrets that sign requests to --auth-webhook, one per line: whsec_ followed by base64. Requests are signed with every secret, to allow rotation. Reloaded when the file changes."`
	AuthWebhookFailOpen   bool   `name:"auth-webhook-fail-open" default:"false" help:"Allow any token to publish and subscribe while --auth-webhook is unavailable. By default, tokens that no other source recognizes are then rejected."`

	Open bool `name:"open" default:"false" help:"Allow a non-loopback --http address without authentication."`

	PublicRooms             []string `name:"public-rooms" placeholder:"PATTERN,..." help:"Rooms that can be played without a token: names, prefix*, or * for all. Publishing, chat, events, lists and recordings still require a token."`
	PublicViewersPerAddress int      `name:"public-viewers-per-address" default:"200" placeholder:"N" help:"Maximum number of anonymous viewers of public rooms per IP address (IPv6: per /64) on this node. Loopback is exempt; behind a proxy, set --trusted-proxies. 0: no limit."`
	MemberProof             string   `name:"member-proof" default:"name" enum:"name,token" placeholder:"PROOF" help:"How members join rooms that do not set member_proof. token: with a token for their identity. name: the identity alone is enough, so each member name is a password."`
	CORSOrigins             []string `name:"cors-origins" placeholder:"ORIGIN,..." help:"Origins allowed to use the control API of a node without authentication, besides the node's own origin and loopback; * for all."`

	SessionRequireAuth bool `name:"session-require-auth" default:"false" help:"Require a token on session URLs too. By default the URL is sufficient, because several encoders send DELETE without a token. An invalid token is always rejected."`
	AuthAllowBare      bool `name:"auth-allow-bare" default:"false" help:"Accept an Authorization header that holds only the token, without the Bearer scheme, as some players send it."`
	AuthAllowQuery     bool `name:"auth-allow-query" default:"false" help:"Accept a token in the ?token= parameter of WHIP and WHEP URLs, for clients that cannot send headers. The node does not log URLs, but proxies and browsers do."`

	ICEServersFile   string        `name:"ice-servers-file" placeholder:"FILE" reload:"yes" help:"File of additional STUN and TURN servers, sent to clients in Link headers. One per line: URI, URI username credential, or URI secret=TEXT to derive credentials from a secret shared with the TURN server. Reloaded when the file changes."`
	PatchLenient     bool          `name:"patch-lenient" default:"false" help:"Accept candidates in a PATCH without If-Match if it carries the current ICE credentials. Web clients that predate RFC 9725 omit the header."`
	WHEPCounterOffer bool          `name:"whep-counter-offer" default:"false" help:"Respond to a viewer's offer that cannot be served with 406 and a counter-offer, even if the viewer did not send Prefer: whep-counter-offer. Many players treat 406 as a rejection."`
	WHEPServerOffer  bool          `name:"whep-legacy-server-offer" default:"false" help:"Respond to an empty WHEP POST with an offer, for players that implement early WHEP drafts."`
	ConsentTimeout   time.Duration `name:"consent-timeout" default:"30s" placeholder:"DURATION" help:"End a session after this long without a connectivity check, media or RTCP report."`

	TrustedProxies []netip.Prefix `name:"trusted-proxies" placeholder:"CIDR,..." help:"Addresses of the reverse proxies in front of the node. Per-address limits then apply to the client address that the proxies report in X-Forwarded-For."`
	FrameAncestors []string       `name:"frame-ancestors" placeholder:"ORIGIN,..." help:"Origins allowed to embed the node's pages in a frame, such as https://example.org. Empty: none."`

	ProxyProtocol   bool          `name:"proxy-protocol" default:"false" help:"Require a PROXY protocol header (version 1 or 2) from --trusted-proxies on every TCP port of HTTP, media and TURN, and take the client's address from it. Other peers connect without one."`
	HTTPIdleTimeout time.Duration `name:"http-idle-timeout" default:"0s" placeholder:"DURATION" help:"How long an idle HTTP connection stays open. It must exceed the idle timeout of a load balancer. 0: 60s, or 620s with --trusted-proxies."`

	Aliases []string `name:"aliases" keywords:"" placeholder:"NAME,..." help:"Also accept the WHIP and WHEP URLs of other products: mediamtx (/{room}/whip, /{room}/whep), broadcast-box (/api/whip, /api/whep, with the room name or a single-room token as the bearer token)."`

	WebhookURL        []string      `name:"webhook-url" placeholder:"URL,..." help:"Endpoints that receive the events of all rooms as POST requests, signed according to Standard Webhooks (docs/webhooks.md)."`
	WebhookSecretFile string        `name:"webhook-secret-file" placeholder:"FILE" reload:"yes" help:"File of secrets that sign webhooks, one per line: whsec_ followed by base64. Requests are signed with every secret, to allow rotation. Reloaded when the file changes."`
	WebhookEvents     []string      `name:"webhook-events" placeholder:"TYPE,..." help:"Event types to send to webhooks. Empty: all."`
	WebhookMaxAge     time.Duration `name:"webhook-max-age" default:"72h" placeholder:"DURATION" help:"How long to retry an undelivered event before it becomes a dead letter."`

	WebhookEndpointSecrets []string      `name:"webhook-endpoint-secrets" placeholder:"URL=FILE,..." help:"Per-endpoint secret files, used instead of --webhook-secret-file so that one receiver cannot forge requests to another. The URL's query may be omitted. Reloaded when a file changes."`
	WebhookTimeout         time.Duration `name:"webhook-timeout" default:"15s" placeholder:"DURATION" help:"How long an endpoint may take to respond, up to 1m."`
	WebhookTries           int           `name:"webhook-tries" default:"20" placeholder:"N" help:"How many times an endpoint may reject an event, for example with status 500, before the event becomes a dead letter. Later events of the same room wait meanwhile. 0: the default, not unlimited."`
	WebhookMaxWait         time.Duration `name:"webhook-max-wait" default:"10m" placeholder:"DURATION" help:"Maximum delay between delivery attempts, up to 24h. The delay starts at 1s and doubles."`

	DrainDeadline time.Duration `name:"drain-deadline" default:"300s" placeholder:"DURATION" reload:"yes" help:"Maximum time that a stopping node may take to move its rooms to other nodes. A standalone node ends its sessions immediately."`
	Node          string        `name:"node" placeholder:"NAME" help:"Name of this node. Empty: generated at the first start and stored in --data."`

	Cluster         string   `name:"cluster" placeholder:"HOST:PORT" help:"Address that this node listens on for cluster traffic and advertises to the other nodes, so they must be able to reach the host. Traffic is plaintext on loopback, and otherwise TLS with the cluster's own certificates. Off or empty: standalone."`
	Join            []string `name:"join" placeholder:"HOST:PORT,..." help:"Addresses of other nodes in the cluster. One reachable node is enough. The list may include this node, and a name may resolve to several nodes. Names are resolved on every dial."`
	BootstrapExpect int      `name:"bootstrap-expect" default:"0" placeholder:"N" help:"Number of new nodes that bootstrap a cluster together: 1, 3 or 5, the same on each node. Ignored once the cluster exists. 0: join an existing cluster."`
	Relay           string   `name:"relay" default:"auto" enum:"auto,always,never" placeholder:"WHEN" help:"When to serve viewers of another node's room from a relayed copy of its media. auto: while that node is busy. always: for all viewers. never: send the viewers to that node."`
	RelayFanout     int      `name:"relay-fanout" default:"16" placeholder:"N" help:"Maximum number of nodes that this node relays a room to. Further nodes receive the room from one of those."`

	ClusterCA        string `name:"cluster-ca" placeholder:"FILE" help:"PEM certificate of the CA that identifies the cluster's nodes. If the file also holds the CA's private key, as written by sluice cluster init, the node issues its own certificates. Reloaded when the file changes."`
	ClusterCert      string `name:"cluster-cert" placeholder:"FILE" help:"Externally issued PEM certificate of this node, with the URI sluice://CLUSTER/NODE. Reloaded when the file changes."`
	ClusterKey       string `name:"cluster-key" placeholder:"FILE" help:"PEM private key of --cluster-cert."`
	ClusterTokenFile string `name:"cluster-token-file" placeholder:"FILE" help:"File with a join token from sluice cluster token. The node obtains its certificate from a member that has the CA's private key, stores it in --data and renews it."`

	MaxRooms        int `name:"max-rooms" default:"5000" placeholder:"N" help:"Maximum number of rooms on this node. 0: no limit."`
	MaxPublications int `name:"max-publications" default:"16" placeholder:"N" help:"Maximum number of publications in a room that sets no limit of its own. 0: no limit."`
	MaxViewers      int `name:"max-viewers" default:"0" placeholder:"N" help:"Maximum number of viewers in a room that sets no limit of its own. 0: no limit."`

	Adapt     string `name:"adapt" default:"on" enum:"on,off,trace" placeholder:"MODE" help:"on: send each viewer the best video layer that its bandwidth allows, down to audio only. off: always send the best layer. trace: like on, and log every decision, about twenty lines per second per viewer."`
	Simulcast bool   `name:"simulcast" default:"true" help:"Accept all layers from a publisher that offers simulcast (RFC 8853). If false, the answer declines simulcast and the publisher sends one layer; OBS then stops if it is configured for several."`

	RecordDir      string        `name:"record-dir" placeholder:"DIR" help:"Directory for recordings in progress and, without --record-store, for finished ones. Empty: the recordings subdirectory of --data."`
	RecordStore    string        `name:"record-store" placeholder:"URL" help:"Storage for finished recordings: s3://bucket/prefix, or https://host/bucket/prefix for a self-hosted server. Credentials come from the usual S3 sources (docs/recording.md). Empty: keep them in --record-dir."`
	RecordEndpoint string        `name:"record-endpoint" placeholder:"URL" help:"Endpoint of an s3:// --record-store. Empty: Amazon S3."`
	RecordRegion   string        `name:"record-region" placeholder:"NAME" help:"Region of --record-store. Empty: queried from the server."`
	RecordStoreCA  string        `name:"record-store-ca" placeholder:"FILE" help:"PEM root certificates that verify the server of --record-store, in addition to the system roots."`
	RecordMinFree  Size          `name:"record-min-free" default:"2GiB" placeholder:"SIZE" help:"Disk space to keep free. New recordings are rejected and running ones are stopped if finishing them would leave less."`
	RecordKeep     time.Duration `name:"record-keep" default:"0s" placeholder:"DURATION" help:"How long to keep finished recordings, locally and in --record-store. 0: until they are deleted."`
	RecordKeepSize Size          `name:"record-keep-size" default:"0" placeholder:"SIZE" help:"Maximum total size of this node's finished recordings; the oldest are deleted first. 0: no limit."`
	RecordRotate   time.Duration `name:"record-rotate" default:"6h" placeholder:"DURATION" help:"Duration after which a recording is finished and a new one continues without a gap. At most 24h."`
	RecordFFmpeg   string        `name:"record-ffmpeg" off:"off" placeholder:"FILE" help:"Path of the ffmpeg that creates thumbnails of recordings. off: no thumbnails. Empty: ffmpeg from PATH, if present."`
	RecordRejoin   time.Duration `name:"record-rejoin" default:"30s" placeholder:"DURATION" help:"How long a recording waits after the last publisher has left. A publisher that returns in time continues the same recording."`

	LogFormat string `name:"log-format" default:"auto" enum:"auto,text,json" placeholder:"FORMAT" help:"Log format: text or json. auto: text on a terminal, otherwise json."`
	LogLevel  string `name:"log-level" default:"info" enum:"debug,info,warn,error" placeholder:"LEVEL" reload:"yes" help:"Minimum level to log: debug, info, warn or error."`

	// OpenAPI is the document served at /openapi.yaml. If it is nil, none is served.
	OpenAPI []byte `kong:"-"`
}

const (
	defaultMediaPort = 8189
	// Clients send a consent check every 5 s (RFC 7675 section 5.1), and one may be
	// lost.
	minConsentTimeout, maxConsentTimeout = 10 * time.Second, 10 * time.Minute
)

// Check validates the configuration and returns all errors, joined. It opens no files
// or sockets.
func (c *Config) Check() error {
	errs := []error{c.checkHTTP(), c.checkHTTPS(), c.checkMedia(), c.checkAddresses(), c.checkExposure(), c.checkProxies(), c.checkFrameAncestors()}
	if c.hasAdmin() {
		_, _, err := splitAddress(c.Admin)
		errs = append(errs, settingError("admin", err))
	}
	errs = append(errs, settingError("url", checkURL(c.URL)), settingError("node-url", checkURL(c.NodeURL)), c.checkWebhooks())
	if c.Node != "" && !legalNode(c.Node) {
		errs = append(errs, errors.New("node: want 1 to 64 characters of A-Z a-z 0-9 _ -"))
	}
	if c.Data == "" {
		errs = append(errs, errors.New("data: a directory is required"))
	}
	if c.ConsentTimeout < minConsentTimeout || c.ConsentTimeout > maxConsentTimeout {
		errs = append(errs, fmt.Errorf("consent-timeout: want %s to %s", minConsentTimeout, maxConsentTimeout))
	}
	for _, name := range c.Aliases {
		if name != aliasMediaMTX && name != aliasBroadcastBox {
			errs = append(errs, fmt.Errorf("aliases: unknown alias %q: want %s or %s", name, aliasMediaMTX, aliasBroadcastBox))
		}
	}
	if c.DrainDeadline < 0 {
		errs = append(errs, errors.New("drain-deadline: must not be negative"))
	}
	errs = append(errs, c.checkRecording())
	if c.RelayFanout < 1 {
		errs = append(errs, errors.New("relay-fanout: must be at least 1"))
	}
	if c.MaxRooms < 0 || c.MaxPublications < 0 || c.MaxViewers < 0 {
		errs = append(errs, errors.New("max-rooms, max-publications, max-viewers: must not be negative"))
	}
	identity := c.identity()
	return errors.Join(append(errs, c.checkAuth(), c.checkAccess(), c.checkCluster(), c.checkTURN(), identity.Check())...)
}

func (c *Config) checkHTTP() error {
	_, _, err := splitAddress(c.HTTP)
	if err == nil && (c.TLSCert == "") != (c.TLSKey == "") {
		return errors.New("tls-cert, tls-key: must be set together")
	}
	return settingError("http", err)
}

func (c *Config) checkHTTPS() error {
	acme := c.acme()
	errs := []error{settingError("acme-domains", acme.Check())}
	if c.HTTPRedirect != "" {
		_, _, err := splitAddress(c.HTTPRedirect)
		if err == nil && !c.hasTLS() {
			err = errors.New("there is no HTTPS listener to redirect to: set --acme-domains, or --tls-cert and --tls-key")
		}
		errs = append(errs, settingError("http-redirect", err))
	}
	if c.HTTPSOnly && !c.hasTLS() && len(c.TrustedProxies) == 0 {
		errs = append(errs, errors.New("https-only: every request would be rejected: set --trusted-proxies, or configure a certificate with --acme-domains or --tls-cert"))
	}
	if c.HSTS < 0 {
		errs = append(errs, errors.New("hsts: must not be negative"))
	}
	return errors.Join(errs...)
}

// checkFrameAncestors rejects values that could inject a directive into the
// Content-Security-Policy header.
func (c *Config) checkFrameAncestors() error {
	for _, origin := range c.FrameAncestors {
		if origin == "" || strings.ContainsAny(origin, " ;,\r\n\t") {
			return fmt.Errorf("frame-ancestors: %q is not an origin such as https://example.org", origin)
		}
	}
	return nil
}

func (c *Config) checkMedia() error {
	if c.Media == "" {
		return nil
	}
	host, _, err := splitAddress(c.Media)
	if err == nil && host != "" {
		if _, parseErr := netip.ParseAddr(host); parseErr != nil {
			err = fmt.Errorf("%q is not an IP address", host)
		}
	}
	return settingError("media", err)
}

// checkExposure rejects a non-loopback HTTP listener that has no authentication or
// whose media port is on loopback.
func (c *Config) checkExposure() error {
	host, _, err := splitAddress(c.HTTP)
	if err != nil || isLoopback(host) {
		return nil //nolint:nilerr // checkHTTP reports the error
	}
	var errs []error
	if !c.authenticates() && !c.Open {
		errs = append(errs, fmt.Errorf("http: %s can be reached from other machines and no authentication is configured: "+
			"set --auth-token-file, --auth-key-file, --auth-jwks or --auth-webhook, or --open to allow all clients", c.HTTP))
	}
	if media, _, err := splitAddress(c.Media); err == nil && isLoopback(media) {
		errs = append(errs, fmt.Errorf("media: %s cannot be reached by remote clients of --http %s: omit --media, or use a public address", c.Media, c.HTTP))
	}
	return errors.Join(errs...)
}

// checkAuth validates the authentication settings that depend on each other.
func (c *Config) checkAuth() error {
	var errs []error
	if (c.AuthWebhook == "") != (c.AuthWebhookSecretFile == "") {
		errs = append(errs, errors.New("auth-webhook, auth-webhook-secret-file: must be set together"))
	}
	if c.AuthWebhook == "" && c.AuthWebhookFailOpen {
		errs = append(errs, errors.New("auth-webhook-fail-open: requires auth-webhook"))
	}
	if c.AuthKeyFile == "" && c.AuthJWKS == "" && (c.AuthIssuer != "" || c.AuthAudience != "") {
		errs = append(errs, errors.New("auth-issuer, auth-audience: require auth-key-file or auth-jwks"))
	}
	errs = append(errs, settingError("auth-jwks", checkURL(c.AuthJWKS)), settingError("auth-webhook", checkURL(c.AuthWebhook)), c.checkSharedKeySet())
	return errors.Join(errs...)
}

func (c *Config) checkCluster() error {
	if !c.isClustered() {
		if len(c.Join) > 0 || c.BootstrapExpect > 0 {
			return errors.New("join, bootstrap-expect: require a cluster address: set --cluster HOST:PORT")
		}
		return nil
	}
	var errs []error
	host, _, err := splitAddress(c.Cluster)
	if ip, parseErr := netip.ParseAddr(host); err == nil && (host == "" || parseErr == nil && ip.IsUnspecified()) {
		err = fmt.Errorf("%q does not let other nodes reach this one: use a name or address of this machine, such as --cluster node1:7443", c.Cluster)
	}
	errs = append(errs, settingError("cluster", err))
	for _, address := range c.Join {
		if other, _, err := splitAddress(address); err != nil || other == "" {
			errs = append(errs, fmt.Errorf("join: %q is not HOST:PORT", address))
		}
	}
	switch {
	case c.BootstrapExpect != 0 && c.BootstrapExpect != 1 && c.BootstrapExpect != 3 && c.BootstrapExpect != 5:
		errs = append(errs, errors.New("bootstrap-expect: want 1, 3 or 5: an even number of nodes tolerates no more failures than one node fewer"))
	case c.BootstrapExpect > 1 && len(c.Join) == 0:
		errs = append(errs, errors.New("bootstrap-expect: set --join to the addresses of the other nodes"))
	case c.BootstrapExpect == 0 && len(c.Join) == 0:
		errs = append(errs, errors.New("cluster: set --join to the addresses of the other nodes, or --bootstrap-expect 1 on the first node"))
	}
	return errors.Join(errs...)
}

// isClustered reports whether the cluster port is enabled.
func (c *Config) isClustered() bool { return c.Cluster != "" && c.Cluster != "off" }

func (c *Config) checkTURN() error {
	var errs []error
	public, _, _ := splitAddress(c.HTTP) // checkHTTP reports the error
	for _, s := range []struct{ name, address string }{{"turn", c.TURN}, {"turn-tls", c.TURNTLS}} {
		if !isSet(s.address) {
			continue
		}
		host, _, err := splitAddress(s.address)
		if err == nil && host != "" && isLoopback(host) && !isLoopback(public) {
			err = fmt.Errorf("%s cannot be reached by remote clients of --http %s: omit the host, or use a public address", s.address, c.HTTP)
		}
		errs = append(errs, settingError(s.name, err))
	}
	if isSet(c.TURNTLS) && !c.hasTLS() {
		errs = append(errs, errors.New("turn-tls: there is no certificate: set --acme-domains, or --tls-cert and --tls-key"))
	}
	if _, err := turnsrv.ParsePorts(c.TURNPorts); isSet(c.TURN) || isSet(c.TURNTLS) {
		errs = append(errs, settingError("turn-relay-ports", err))
	}
	return errors.Join(errs...)
}

// isSet reports whether an address is neither empty nor "off".
func isSet(address string) bool { return address != "" && address != "off" }

// identity returns the settings from which the node obtains its cluster certificate.
func (c *Config) identity() link.IdentityConfig {
	return link.IdentityConfig{Node: c.Node, CA: c.ClusterCA, Cert: c.ClusterCert, Key: c.ClusterKey, TokenFile: c.ClusterTokenFile, Dir: c.Data, Join: c.Join}
}

func (c *Config) hasAdmin() bool { return c.Admin != "" && c.Admin != "off" }

func (c *Config) hasTLS() bool { return c.TLSCert != "" || len(c.ACMEDomains) > 0 }

// settingError prefixes err with the name of a setting. It returns nil if err is nil.
func settingError(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}

func splitAddress(address string) (host string, port uint16, err error) {
	host, text, err := net.SplitHostPort(address)
	if _, notPort := strconv.ParseUint(address, 10, 16); notPort == nil {
		return "", 0, fmt.Errorf("%q is not HOST:PORT: write :%s", address, address)
	}
	if err != nil {
		return "", 0, fmt.Errorf("%q is not HOST:PORT", address)
	}
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("%q is not a port", text)
	}
	return host, uint16(n), nil
}

// isLoopback reports whether host is "localhost" or a loopback address. Other names are
// not resolved and count as remote.
func isLoopback(host string) bool {
	if strings.EqualFold(host, "localhost") {
		return true
	}
	a, err := netip.ParseAddr(host)
	return err == nil && a.Unmap().IsLoopback()
}

func checkURL(text string) error {
	if text == "" {
		return nil
	}
	u, err := url.Parse(text)
	switch {
	case err != nil, u.Scheme != "http" && u.Scheme != "https", u.Host == "":
		return fmt.Errorf("%q is not an http or https URL", text)
	case u.User != nil, u.RawQuery != "", u.Fragment != "":
		return fmt.Errorf("%q: must not contain a user, query or fragment", text)
	default:
		return nil
	}
}
