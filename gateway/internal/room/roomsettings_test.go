package room_test

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/room"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// place is a part of the project that must name each setting of a room.
type place struct {
	files   string // a glob
	section string // if not empty, a regular expression for the part of the files that counts
	mention string // a regular expression in which FIELD and KEY stand for the Go and the JSON name
	// except lists the fields that appear there under another name, or not at all.
	except []string
}

var placesOfChange = []place{
	{"gateway/internal/room/*.go", `(?ms)^func \(e edit\) apply.*?^}`, `\.FIELD\b`, []string{"Name"}},
	{"gateway/internal/api/control/roomview.go", `(?ms)^type (RoomView|callSettings) struct.*?^}`, `json:"KEY"`, []string{"Password"}},
	{"gateway/cli/rooms_settings.go", "", `"KEY[",]`, []string{"Name"}},
	{"openapi.yaml", `(?m)^    roomChange:\n(      .*\n)+`, `(?m)^        KEY:`, nil},
	{"openapi.yaml", `(?m)^    room:\n(      .*\n)+`, `(?m)^        KEY:`, []string{"Password"}},
	{"web/types/api.d.ts", `(?ms)^export interface (Room|RoomSettings) .*?^}`, `(?m)^  KEY\??:`, nil},
}

var placesOfRoom = []place{
	{"gateway/internal/room/*.go", `(?ms)^func \(e edit\) apply.*?^}`, `\br\.FIELD\b`, []string{"Name", "Created", "Revision"}},
	{"gateway/internal/api/control/roomview.go", "", `\br\.FIELD\b`, []string{"Revision", "Public", "Guests", "MemberProof", "ReconnectWindow"}},
}

// TestRoomSettingsAreWired names the places that a new field of a room is missing from. See
// "A room setting" in CONTRIBUTING.md.
func TestRoomSettingsAreWired(t *testing.T) {
	for f := range reflect.TypeFor[room.Change]().Fields() {
		if key := f.Tag.Get("json"); key != "-" {
			checkPlaces(t, "room.Change", f.Name, key, placesOfChange)
		}
	}
	for f := range reflect.TypeFor[cluster.Room]().Fields() {
		checkPlaces(t, "cluster.Room", f.Name, "", placesOfRoom)
	}
}

func checkPlaces(t *testing.T, owner, field, key string, places []place) {
	t.Helper()
	for _, p := range places {
		mention := strings.NewReplacer("FIELD", regexp.QuoteMeta(field), "KEY", key).Replace(p.mention)
		if !slices.Contains(p.except, field) && !regexp.MustCompile(mention).MatchString(p.text(t)) {
			t.Errorf("%s.%s is missing from %s: want a match for %s", owner, field, p.files, mention)
		}
	}
}

func (p place) text(t *testing.T) string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(testenv.ModuleDir(t), p.files))
	if err != nil {
		t.Fatal(err)
	}
	var all strings.Builder
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		all.Write(text)
	}
	if p.section == "" {
		return all.String()
	}
	return strings.Join(regexp.MustCompile(p.section).FindAllString(all.String(), -1), "\n")
}
