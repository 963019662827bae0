package iceserver

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/base/text"
)

// Limits of a file of ICE servers.
const (
	maxServers = 16
	maxLine    = 1024 // bytes
)

// secretNames matches the names of a shared secret, here and in coturn.
const secretNames = `(?i:secret|-*static-auth-secret)` //nolint:gosec // names of a setting

var (
	// uriPattern matches the URIs of RFC 7064 and RFC 7065, in any case and with optional
	// slashes.
	uriPattern = regexp.MustCompile(`^((?i:stuns?|turns?)):(?://)?([A-Za-z0-9.-]+|\[[0-9A-Fa-f:.]+\])(:[0-9]{1,5})?/?(?i:\?transport=(udp|tcp))?$`)
	// loginLabels maps the accepted labels of a TURN login to their meaning.
	loginLabels = map[string]string{
		"username": "username", "user": "username",
		"credential": "credential", "password": "credential", "pass": "credential",
		"secret": "secret",
	}
	// secretLabel matches a first word that introduces a shared secret, in any syntax.
	secretLabel = regexp.MustCompile(`^` + secretNames + `(?:[=:]|$)`)
	// labeledSecret matches a word that holds both the label and the secret.
	labeledSecret = regexp.MustCompile(`^` + secretNames + `=.`)

	errSecretSyntax = errors.New("write a shared secret as secret=TEXT, alone and without spaces; a static login that looks like one needs username= and credential=")
	errTURNLogin    = errors.New("want username and credential, or secret=TEXT, after a TURN URI")
	// errOnlyComment is not fatal, because files with "turn:host # word" have always been accepted.
	errOnlyComment = errors.New("the TURN server has a comment but no credentials, and is not advertised")
)

// Load reads the ICE servers file. It returns no servers if path is empty.
func Load(path string) (list []Server, warnings []string, err error) {
	if path == "" {
		return nil, nil, nil
	}
	data, err := bounded.ReadFile(path, bounded.MaxList)
	if err != nil {
		return nil, nil, err
	}
	if list, warnings, err = parseFile(bytes.NewReader(data)); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	return list, warnings, nil
}

// parseFile reads a file of ICE servers. Errors and warnings name the
// line and never quote it.
func parseFile(r io.Reader) (list []Server, warnings []string, err error) {
	lines, err := text.ReadLines(r)
	if err != nil {
		return nil, nil, err
	}
	count := 0
	for n, line := range lines {
		s, err := parseLine(line)
		switch {
		case errors.Is(err, errOnlyComment):
			warnings = append(warnings, fmt.Sprintf("line %d: %v", n, err))
		case err != nil:
			return nil, nil, fmt.Errorf("line %d: %w", n, err)
		case s.hasAmbiguousLogin():
			warnings = append(warnings, fmt.Sprintf("line %d: quotes, a label or a leading # count as part of the TURN credentials", n))
			fallthrough
		default:
			list = append(list, s)
		}
		count++
		if count > maxServers {
			return nil, nil, fmt.Errorf("line %d: more than %d servers", n, maxServers)
		}
	}
	sortByRank(list)
	return list, warnings, nil
}

func parseLine(line string) (s Server, err error) {
	if len(line) > maxLine {
		return s, fmt.Errorf("longer than %d bytes", maxLine)
	}
	fields := strings.Fields(line)
	s.URI, err = parseURI(text.Unquote(fields[0]))
	if err != nil {
		return s, err
	}
	if strings.HasPrefix(s.URI, "turn") {
		err = s.parseLogin(fields[1:])
		return s, err
	}
	if !isCommentOrEmpty(fields[1:]) {
		return s, errors.New("a STUN server has no credentials; a comment begins with #")
	}
	return s, nil
}

// parseURI validates a STUN or TURN URI and returns its canonical form.
func parseURI(uri string) (string, error) {
	m := uriPattern.FindStringSubmatch(uri)
	if m == nil || strings.ContainsFunc(uri, func(r rune) bool { return r > '~' }) {
		return "", errors.New("want a URI such as stun:host:port or turn:host:port?transport=udp")
	}
	scheme, host, port, transport := strings.ToLower(m[1]), m[2], m[3], strings.ToLower(m[4])
	if address, ok := strings.CutPrefix(host, "["); ok {
		if a, err := netip.ParseAddr(strings.TrimSuffix(address, "]")); err != nil || !a.Is6() {
			return "", errors.New("the host in brackets is not an IPv6 address")
		}
	}
	if p, err := strconv.Atoi(strings.TrimPrefix(cmp.Or(port, ":1"), ":")); err != nil || p < 1 || p > 65535 {
		return "", errors.New("the port must be between 1 and 65535")
	}
	uri = scheme + ":" + host + port
	switch {
	case scheme == "turn":
		return uri + "?transport=" + cmp.Or(transport, "udp"), nil // the default of RFC 7065, for clients that look for it
	case transport == "", scheme == "stun" && transport == "udp":
		return uri, nil
	case scheme == "turns":
		return uri + "?transport=" + transport, nil
	default:
		return "", errors.New("a STUN server has no transport")
	}
}

// parseLogin reads the words after a TURN URI. A credential may begin with #,
// so a comment is recognized by its position.
func (s *Server) parseLogin(words []string) error {
	if len(words) == 0 {
		return errTURNLogin
	}
	if label, value := cutLabel(words[0]); label == "secret" && value != "" && isCommentOrEmpty(words[1:]) {
		s.secret = value
		return nil
	}
	hasPair := len(words) >= 2 && isCommentOrEmpty(words[2:])
	if words[0] == "#" || !hasPair && isCommentOrEmpty(words) {
		return errOnlyComment
	}
	if hasSecretLabel(words) { // as a static login, the secret would be sent to clients
		return errSecretSyntax
	}
	if !hasPair {
		return errTURNLogin
	}
	s.username, s.credential = words[0], words[1]
	labeled := map[string]string{}
	for _, word := range words[:2] {
		label, value := cutLabel(word)
		labeled[label] = value
	}
	// One label or one pair of single quotes could be part of a password.
	unquoteBoth := text.Unquote(s.username) != s.username && text.Unquote(s.credential) != s.credential
	if labeled["username"] != "" && labeled["credential"] != "" {
		s.username, s.credential, unquoteBoth = labeled["username"], labeled["credential"], true
	}
	for _, value := range []*string{&s.username, &s.credential} {
		if unquoteBoth || !quotable(*value) {
			*value = text.Unquote(*value)
		}
		if *value == "" || !quotable(*value) {
			return errors.New(`username and credential must be ASCII without , ; " and \, which clients treat as separators`)
		}
	}
	return nil
}

// hasSecretLabel reports whether the words of a login seem to contain a shared secret.
func hasSecretLabel(words []string) bool {
	return secretLabel.MatchString(words[0]) || len(words) > 1 && labeledSecret.MatchString(words[1])
}

// cutLabel splits "label=value". The label is "" if it is not one of loginLabels.
func cutLabel(word string) (label, value string) {
	label, value, ok := strings.Cut(word, "=")
	if !ok {
		return "", ""
	}
	return loginLabels[strings.ToLower(label)], value
}

func isCommentOrEmpty(words []string) bool { return len(words) == 0 || words[0][0] == '#' }

// hasAmbiguousLogin reports whether the login contains quotes, a label or a leading #
// that may have been meant as syntax.
func (s *Server) hasAmbiguousLogin() bool {
	return strings.HasPrefix(s.username, "#") || slices.ContainsFunc([]string{s.username, s.credential, s.secret}, func(value string) bool {
		label, _ := cutLabel(value)
		return label != "" || text.Unquote(value) != value
	})
}

// quotable reports whether a value is safe in a Link parameter: several
// clients split at commas and semicolons, quoted or not.
func quotable(value string) bool {
	return !strings.ContainsFunc(value, func(r rune) bool { return r <= ' ' || r > '~' || strings.ContainsRune(`,;"\`, r) })
}
