package rtmp

import (
	"cmp"
	"crypto/md5" //nolint:gosec // the protocol prescribes it
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/url"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// loginSteps is the number of further connections that Adobe's login takes: one names the user and
// is rejected with a challenge, and the next responds to that.
const loginSteps = 2

// loginNeededError is a rejection that asks for the next step of a login.
type loginNeededError struct {
	challenge map[string]string // nil until the client has named its user
}

func (*loginNeededError) Error() string { return "the server needs a user and a password in the URL" }

func (*loginNeededError) Unwrap() error { return bridge.ErrUnauthorized }

// loginError returns the error for the description of a rejection, or nil if it is not about a login.
func loginError(description string) error {
	_, query, _ := strings.Cut(description, "?")
	values := map[string]string{}
	for pair := range strings.SplitSeq(strings.TrimSpace(query), "&") { // base64 without escaping
		key, value, _ := strings.Cut(pair, "=")
		values[key] = value
	}
	switch {
	case !strings.Contains(description, "authmod="):
		return nil
	case !strings.Contains(description, "authmod=adobe"):
		return fmt.Errorf("%w: it needs another kind of login than authmod=adobe", bridge.ErrUnauthorized)
	case values["reason"] == "":
		return &loginNeededError{}
	case values["reason"] == "needauth":
		return &loginNeededError{challenge: values}
	}
	return fmt.Errorf("%w: the user or password in the URL is wrong", bridge.ErrUnauthorized)
}

// respond returns the query for the next connection.
func (d *loginNeededError) respond(user *url.Userinfo) string {
	query := "?authmod=adobe&user=" + user.Username()
	if d.challenge == nil {
		return query
	}
	var random [4]byte
	_, _ = rand.Read(random[:]) // never fails
	nonce, opaque := hex.EncodeToString(random[:]), d.challenge["opaque"]
	password, _ := user.Password()
	salted := digest(user.Username() + d.challenge["salt"] + password)
	query += "&challenge=" + nonce + "&response=" + digest(salted+cmp.Or(opaque, d.challenge["challenge"])+nonce)
	if opaque != "" {
		query += "&opaque=" + opaque
	}
	return query
}

func digest(text string) string {
	sum := md5.Sum([]byte(text)) //nolint:gosec // the protocol prescribes it
	return base64.StdEncoding.EncodeToString(sum[:])
}
