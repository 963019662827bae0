package access

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/name"
)

func FuzzRoomOfStreamKey(f *testing.F) {
	for _, seed := range []string{"", "_", "demo", "a_b.c_", "*_X", "demo\x00_X"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if room, ok := roomOfStreamKey(StreamKeyPrefix + text); ok && !strings.HasPrefix(text, room+"_") {
			t.Errorf("%q names the room %q", text, room)
		}
		if room, ok := roomOfStreamKey(StreamKeyPrefix + text + "_X"); room != text || ok != name.Valid(text) {
			t.Errorf("got %q, %t, want the room %q", room, ok, text)
		}
	})
}
