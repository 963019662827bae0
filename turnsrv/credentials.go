package turnsrv

import (
	"crypto/hmac"
	"crypto/md5"  //nolint:gosec // RFC 8489 section 9.2.2 derives keys with MD5
	"crypto/sha1" //nolint:gosec // the TURN REST API requires HMAC-SHA1
	"encoding/base64"
	"io"
	"strconv"
	"strings"
	"time"
)

// realm is short because it appears in every response to an unauthenticated request.
const realm = "sluice"

// Key signs credentials.
type Key struct {
	ID     string
	Secret []byte
}

// Login returns credentials that can create allocations until the given time. subject
// is the public ID of a session or, for credentials that belong to no session, any text
// without a dot.
func (k Key) Login(subject string, until time.Time) (username, password string) {
	username = strconv.FormatInt(until.Unix(), 10) + ":" + k.ID + ":" + subject
	return username, k.password(username)
}

func (k Key) password(username string) string {
	mac := hmac.New(sha1.New, k.Secret)
	_, _ = io.WriteString(mac, username) // a hash never fails
	return base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// login is a parsed username.
type login struct {
	until   time.Time
	key     string
	subject string
}

func parseLogin(username string) (l login, ok bool) {
	until, rest, _ := strings.Cut(username, ":")
	seconds, err := strconv.ParseInt(until, 10, 64)
	if err != nil || seconds < 0 || len(username) > maxUsername {
		return l, false
	}
	l.until = time.Unix(seconds, 0)
	l.key, l.subject, ok = strings.Cut(rest, ":")
	return l, ok && l.subject != ""
}

// maxUsername limits the stored size of usernames. Those from Login are much shorter.
const maxUsername = 256

// hasSession reports whether the credentials belong to a session.
func (l login) hasSession() bool { return strings.Contains(l.subject, ".") }

// integrityKey returns the MESSAGE-INTEGRITY key (RFC 8489 section 9.2.2).
func integrityKey(username, password string) []byte {
	sum := md5.Sum([]byte(username + ":" + realm + ":" + password)) //nolint:gosec // see above
	return sum[:]
}
