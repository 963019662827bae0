package web_test

import (
	"net/http"
	"regexp"
	"testing"
)

// A peer connection that is created elsewhere would send plain media in an encrypted call.
func TestPeerConnectionsAreCreatedInOnePlace(t *testing.T) {
	construction := regexp.MustCompile(`new (window\.)?RTCPeerConnection\(`)
	sources(t, func(name string, content []byte) {
		if name != "client/peerconnection.js" && construction.Match(content) {
			t.Errorf("%s creates an RTCPeerConnection, want createPeerConnection", name)
		}
	})
}

func TestEncryptionWorkerCannotConnect(t *testing.T) {
	response := get(t, newPages(t).Assets, http.MethodGet, "/assets/client/encryption/worker.js")
	if got, want := response.Header.Get("Content-Security-Policy"), "default-src 'none'; script-src 'self'"; got != want {
		t.Errorf("got the policy %q, want %q", got, want)
	}
}
