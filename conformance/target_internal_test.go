package conformance

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestSupportsRoomPerCheck checks that the probe follows a redirect and does not send
// the token there.
func TestSupportsRoomPerCheck(t *testing.T) {
	for _, tc := range []struct {
		name     string
		redirect bool
		status   int // of the second room
		want     bool
	}{
		{"any room", false, http.StatusCreated, true},
		{"any room, elsewhere", true, http.StatusCreated, true},
		{"one room only", false, http.StatusNotFound, false},
		{"one room only, elsewhere", true, http.StatusNotFound, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			opened, ended := 0, 0
			publish := func(w http.ResponseWriter, r *http.Request) {
				switch {
				case r.Method == http.MethodDelete:
					ended++
				case opened > 0 && tc.status != http.StatusCreated:
					w.WriteHeader(tc.status)
				default:
					opened++
					w.Header().Set("Location", "/s/1")
					w.WriteHeader(http.StatusCreated)
				}
			}
			owner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodPost && r.Header.Get("Authorization") != "" {
					t.Error("the token was sent to the redirect target")
				}
				publish(w, r)
			}))
			defer owner.Close()
			front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if tc.redirect {
					http.Redirect(w, r, owner.URL+r.URL.Path+"?ticket=x", http.StatusTemporaryRedirect)
					return
				}
				publish(w, r)
			}))
			defer front.Close()
			target := Target{WHIP: front.URL + "/whip/demo", Token: "secret"}
			client := target.newClient()
			defer client.CloseIdleConnections()
			if got := target.supportsRoomPerCheck(t.Context(), client); got != tc.want {
				t.Errorf("got %t", got)
			}
			if opened == 0 || ended != opened {
				t.Errorf("%d sessions opened, %d ended", opened, ended)
			}
			if strings.Contains(target.WHIP, "probe") {
				t.Error("the target was changed")
			}
		})
	}
}
