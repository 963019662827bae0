package rtsp

import (
	"crypto/md5" //nolint:gosec // most cameras offer nothing else
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
)

// scheme is a way to authenticate. A greater one is preferred.
type scheme int

const (
	unknownScheme scheme = iota
	basic
	digestMD5
	digestSHA256
)

var (
	// challengeSyntax matches a scheme, or a parameter with a quoted or plain value (RFC 9110 section 11.2).
	challengeSyntax = regexp.MustCompile(`([\w-]+)(\s*=\s*(?:"((?:[^"\\]|\\.)*)"|([^\s,]*)))?`)
	quotedPair      = regexp.MustCompile(`\\(.)`)
	quoter          = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\r", "", "\n", "")
)

// challenge is one offer of a WWW-Authenticate header. Its names are in lower case.
type challenge struct {
	name       string
	parameters map[string]string
}

// parseChallenges reads the first 8 KiB of a header.
func parseChallenges(header string) (list []challenge) {
	for _, m := range challengeSyntax.FindAllStringSubmatch(header[:min(len(header), 8<<10)], -1) {
		if name := strings.ToLower(m[1]); m[2] == "" {
			list = append(list, challenge{name, map[string]string{}})
		} else if len(list) > 0 {
			list[len(list)-1].parameters[name] = quotedPair.ReplaceAllString(m[3], "$1") + m[4]
		}
	}
	return list
}

func (c challenge) scheme() scheme {
	qop := strings.Fields(strings.ReplaceAll(strings.ToLower(c.parameters["qop"]), ",", " "))
	switch algorithm := strings.ToUpper(c.parameters["algorithm"]); {
	case c.name == "basic":
		return basic
	case c.name != "digest", len(qop) > 0 && !slices.Contains(qop, "auth"):
	case algorithm == "", algorithm == "MD5":
		return digestMD5
	case algorithm == "SHA-256":
		return digestSHA256
	}
	return unknownScheme
}

func (c challenge) hash(parts ...string) string {
	b := []byte(strings.Join(parts, ":"))
	if c.scheme() == digestSHA256 {
		return fmt.Sprintf("%x", sha256.Sum256(b))
	}
	return fmt.Sprintf("%x", md5.Sum(b)) //nolint:gosec // see the import
}

// authorizer answers a challenge by Basic (RFC 7617) or Digest (RFC 7616). Unlike gortsplib, it
// reads several challenges in one header, and names in any case. It is safe for concurrent use.
type authorizer struct {
	challenge
	user   *url.Userinfo
	cnonce string
	count  atomic.Uint32 // of requests
}

// newAuthorizer chooses the strongest challenge of a header. It returns nil if none is supported.
func newAuthorizer(header string, user *url.Userinfo) *authorizer {
	var best challenge
	for _, c := range parseChallenges(header) {
		if c.scheme() > best.scheme() {
			best = c
		}
	}
	if best.scheme() == unknownScheme {
		return nil
	}
	return &authorizer{challenge: best, user: user, cnonce: rand.Text()}
}

// authorization returns the header for the next request.
func (a *authorizer) authorization(method, uri string) string {
	user, realm, nonce := a.user.Username(), a.parameters["realm"], a.parameters["nonce"]
	password, _ := a.user.Password()
	if a.scheme() == basic {
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
	}
	salt, rest := nonce, ""
	for _, name := range []string{"opaque", "algorithm"} {
		if value, ok := a.parameters[name]; ok {
			rest += ", " + name + "=" + quote(value)
		}
	}
	if a.parameters["qop"] != "" {
		count := fmt.Sprintf("%08x", a.count.Add(1))
		salt += ":" + count + ":" + a.cnonce + ":auth"
		rest += ", cnonce=" + quote(a.cnonce) + ", qop=auth, nc=" + count
	}
	response := a.hash(a.hash(user, realm, password), salt, a.hash(method, uri))
	return fmt.Sprintf("Digest username=%s, realm=%s, nonce=%s, uri=%s, response=%q%s", quote(user), quote(realm), quote(nonce), quote(uri), response, rest)
}

func quote(s string) string { return `"` + quoter.Replace(s) + `"` }
