package remote

import (
	"cmp"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/name"
)

// Limits, in bytes.
const (
	maxURL                       = 2048
	maxSecret                    = 4096
	minPassphrase, maxPassphrase = 10, 79 // of SRT
)

var errMalformedURL = &problem.Error{Type: "invalid-url", Detail: "url is malformed. Percent-encode special characters, or send the password as secret."}

// laterAuthority matches a path and query with an @ that a host follows, unless the @ is in the
// value of a parameter.
var laterAuthority = regexp.MustCompile(`^[^=]*=*@\d*[A-Za-z.:\[][\w.:\[\]-]*([/?]|$)`)

// Kind is Source or Destination.
type Kind string

// The kinds, as the API names them.
const (
	Source      Kind = "source"
	Destination Kind = "destination"
)

func (k Kind) item() cluster.ItemKind {
	if k == Source {
		return cluster.SourceItem
	}
	return cluster.DestinationItem
}

// Schemes returns the URL schemes of the kind, sorted.
func (k Kind) Schemes() []string { return slices.Sorted(maps.Keys(k.schemes())) }

// schemes returns the URL schemes of the kind with their default ports.
func (k Kind) schemes() map[string]string {
	if k == Source {
		return map[string]string{"rtsp": "554", "rtsps": "322", "http": "80", "https": "443"}
	}
	return map[string]string{"rtmp": "1935", "rtmps": "443", "srt": "", "http": "80", "https": "443"}
}

// ID identifies a source or a destination. The name of a source is that of its publication.
type ID struct {
	Kind       Kind
	Room, Name string
}

// Endpoint holds the write-only settings. Its JSON is stored.
type Endpoint struct {
	URL    string `json:"url,omitempty"`
	Secret string `json:"secret,omitempty"`
}

// Options holds the settings that may be shown. Its JSON is stored.
type Options struct {
	OnDemand    bool   `json:"on_demand,omitempty"`   // of a source; room.HasOnDemandSource reads it too
	Publication string `json:"publication,omitempty"` // of a destination; "" for the program
	Disabled    bool   `json:"disabled,omitempty"`    // of a destination
	Fingerprint string `json:"fingerprint,omitempty"` // see bridge.Remote
}

var fingerprintSyntax = regexp.MustCompile(`^[0-9a-f]{64}$`)

func (o Options) validate() error {
	if o.Publication != "" && !name.Valid(o.Publication) {
		return problem.InvalidField("publication must be the name of a publication, or null for the program feed.")
	}
	if o.Fingerprint != "" && !fingerprintSyntax.MatchString(o.Fingerprint) {
		return problem.InvalidField("fingerprint must be the SHA-256 of the certificate: 64 hexadecimal digits, with or without colons.")
	}
	return nil
}

// parse validates the endpoint, and returns its URL and HOST:PORT. Errors quote nothing of it.
func (e Endpoint) parse(k Kind) (u *url.URL, address string, err error) {
	if len(e.Secret) > maxSecret || strings.ContainsFunc(e.Secret, unicode.IsControl) {
		return nil, "", problem.InvalidField("secret must have at most %d bytes, without control characters.", maxSecret)
	}
	if e.URL == "" || len(e.URL) > maxURL {
		return nil, "", problem.Newf("invalid-url", "url must have 1 to %d bytes.", maxURL)
	}
	if !strings.Contains(e.URL, "://") {
		return nil, "", problem.Newf("invalid-url", "url must begin with one of %s://.", strings.Join(k.Schemes(), "://, "))
	}
	// A # in a password would make its beginning the port, which is shown. The usual stream
	// IDs of SRT begin with one.
	text := e.URL
	if before, query, ok := strings.Cut(text, "?"); ok && strings.HasPrefix(strings.ToLower(text), "srt:") {
		text = before + "?" + strings.ReplaceAll(query, "#", "%23")
	}
	if u, err = url.Parse(text); err != nil || strings.ContainsAny(text, "# ") || splitsPassword(u) {
		return nil, "", errMalformedURL
	}
	port, known := k.schemes()[u.Scheme]
	port = cmp.Or(u.Port(), port)
	number, err := strconv.ParseUint(port, 10, 16)
	switch {
	case !known:
		return nil, "", problem.Newf("invalid-url", "The scheme of a %s must be one of %s.", k, strings.Join(k.Schemes(), ", "))
	case u.Hostname() == "":
		return nil, "", problem.Newf("invalid-url", "url needs a host.")
	case err != nil || number == 0:
		return nil, "", problem.Newf("invalid-url", "url needs a port from 1 to 65535.")
	case strings.HasPrefix(u.Scheme, "rtmp") && strings.Trim(u.Path, "/") == "" && e.Secret == "":
		return nil, "", problem.Newf("invalid-url", "An RTMP URL needs a path, such as /live/KEY, or the stream key as secret.")
	case u.Scheme == "srt" && e.Secret != "" && (len(e.Secret) < minPassphrase || len(e.Secret) > maxPassphrase):
		return nil, "", problem.InvalidField("secret, the passphrase of SRT, must have %d to %d bytes.", minPassphrase, maxPassphrase)
	}
	return u, net.JoinHostPort(u.Hostname(), port), nil
}

// splitsPassword reports whether an unescaped / or ? in a camera's password seems to have ended
// the authority. Part of the password would then be shown, and resolved, as the host or the port.
// An @ after an IP address or a dotted name is accepted: some cameras take passwords in the path.
func splitsPassword(u *url.URL) bool {
	return strings.HasPrefix(u.Scheme, "rtsp") && strings.Contains(u.RequestURI(), "@") && !strings.ContainsAny(u.Hostname(), ".:")
}

// maySplitPassword is like splitsPassword for all schemes and host names: the user may have a dot
// too. The authority then has the colon before the password, and the real host comes later.
// It applies only to new URLs, because a stored one that matches may be working.
func maySplitPassword(u *url.URL) bool {
	if _, err := netip.ParseAddr(u.Hostname()); err == nil {
		return false
	}
	_, hasPassword := u.User.Password()
	return (hasPassword || strings.Contains(u.Host, ":")) && laterAuthority.MatchString(u.RequestURI())
}
