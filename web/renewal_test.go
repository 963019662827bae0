package web_test

import (
	"regexp"
	"slices"
	"testing"
)

// A request that sets its own header would not survive a late rejection of a renewed token.
func TestTokensAreSentInOnePlace(t *testing.T) {
	header := regexp.MustCompile(`\bbearer\(|Authorization`)
	allowed := []string{
		"client/token.js",
		"client/room/membership.js",  // the renewal cannot wait for itself
		"client/player/hlsplayer.js", // the playlists that hls.js loads; after a rejection, playback restarts with the current token
	}
	sources(t, func(name string, content []byte) {
		if header.Match(content) && !slices.Contains(allowed, name) {
			t.Errorf("%s sends a token by itself, want fetchWithToken", name)
		}
	})
}
