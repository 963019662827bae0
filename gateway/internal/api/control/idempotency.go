package control

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"strings"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

const maxIdempotencyKey = 255 // bytes

// idempotentRequest identifies a request to the registry by its Idempotency-Key and the
// caller's identity, so that a retry has no second effect. Without a key it returns zero.
//
// The registry stores a digest of the body, which may contain a password. The digest is
// keyed with the Idempotency-Key, which is not stored, so it cannot be used to guess that.
func idempotentRequest(w http.ResponseWriter, r *api.Request) (cluster.Request, error) {
	keys := r.Header.Values("Idempotency-Key")
	if len(keys) == 0 {
		return cluster.Request{}, nil
	}
	key := strings.Trim(keys[0], `" `) // quoted as a structured field, or bare
	unprintable := strings.ContainsFunc(key, func(c rune) bool { return c < ' ' || c > '~' })
	if len(keys) != 1 || key == "" || len(key) > maxIdempotencyKey || unprintable {
		return cluster.Request{}, problem.New("idempotency-key-malformed")
	}
	body, err := r.ReadBody(w)
	if err != nil {
		return cluster.Request{}, err
	}
	digest := func(fields ...string) [sha256.Size]byte {
		mac := hmac.New(sha256.New, []byte(key))
		for _, field := range fields {
			_, _ = io.WriteString(mac, field+"\x00") // writing to a hash cannot fail
		}
		return [sha256.Size]byte(mac.Sum(nil))
	}
	id := digest("id", r.Caller.Identity)
	return cluster.Request{ID: hex.EncodeToString(id[:16]), Digest: digest("request", r.Method, r.URL.Path, string(body))}, nil
}
