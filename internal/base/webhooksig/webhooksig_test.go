package webhooksig_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/webhooksig"
)

// TestSignatureVector uses the test vector of the Standard Webhooks libraries.
func TestSignatureVector(t *testing.T) {
	secret, err := base64.StdEncoding.DecodeString("MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw")
	if err != nil {
		t.Fatal(err)
	}
	const signature = "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="
	got, err := webhooksig.Sign([][]byte{secret, secret}, "msg_p5jXN8AQM9LWM0D4loKWxJek", time.Unix(1614265330, 0), []byte(`{"test": 2432232314}`))
	if want := signature + " " + signature; got != want || err != nil {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

// FuzzSignature compares with the specification's formula. Tests of other packages verify
// with the library that signs, so they would miss a change in it.
func FuzzSignature(f *testing.F) {
	f.Add([]byte(`{"seq":1}`), "evt_x_1", []byte("0123456789abcdef01234567"), uint32(1_700_000_000))
	f.Add([]byte{}, "", []byte{}, uint32(0))
	f.Fuzz(func(t *testing.T, body []byte, id string, secret []byte, seconds uint32) {
		signature := func(key []byte) string {
			mac := hmac.New(sha256.New, key)
			fmt.Fprintf(mac, "%s.%d.%s", id, seconds, body)
			return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
		}
		other := append([]byte("other"), secret...)
		got, err := webhooksig.Sign([][]byte{secret, other}, id, time.Unix(int64(seconds), 0), body)
		if want := signature(secret) + " " + signature(other); got != want || err != nil {
			t.Errorf("got %q, %v, want %q", got, err, want)
		}
	})
}
