package webhook

import (
	"strings"
	"testing"
	"time"
)

// TestSignatureVector uses the test vector of the Standard Webhooks libraries. The
// other tests verify with the library that signs, so they would miss a change in it.
func TestSignatureVector(t *testing.T) {
	secrets, err := ParseSecrets(strings.NewReader("whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"))
	if err != nil {
		t.Fatal(err)
	}
	const signature = "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE="
	got := sign(append(secrets, secrets[0]), "msg_p5jXN8AQM9LWM0D4loKWxJek", time.Unix(1614265330, 0), []byte(`{"test": 2432232314}`))
	if want := signature + " " + signature; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
