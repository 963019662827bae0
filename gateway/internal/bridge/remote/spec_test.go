package remote

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/cluster"
)

func TestParse(t *testing.T) {
	for _, tc := range []struct {
		kind              Kind
		url, secret, want string // want is "" for an error
	}{
		{Source, "rtsp://ann:MARKER@cam/MARKER?k=MARKER", "", "cam:554"},
		{Source, "RTSPS://[::1]", "p@ss #/%", "[::1]:322"},
		{Source, "https://host:8443/whep/a", "", "host:8443"},
		{Source, "rtsp://ann:123#MARKER@cam/", "", ""},
		{Source, "rtsp://ann:MARKER/x@cam/", "", ""},
		{Source, "rtsp://ann:MARKER%@cam/", "", ""},
		{Source, "rtsp://ann:123/MARKER@cam/", "", ""},
		{Source, "rtsp://ann:123?MARKER@cam/", "", ""},
		{Source, "rtsp://ann:p@MARKER/x@cam/", "", ""},
		{Source, "rtsp://cam/password=p%40ss", "", "cam:554"},
		{Source, "rtsp://127.0.0.1/password=p@ss", "", "127.0.0.1:554"},
		{Source, "rtsp://cam:0/", "", ""},
		{Source, "rtsp://cam:65536/", "", ""},
		{Source, "rtsp:MARKER", "", ""},
		{Source, "MARKER://cam", "", ""},
		{Source, "rtmp://host/live", "", ""},
		{Source, "", "", ""},
		{Source, "rtsp://cam/" + strings.Repeat("a", maxURL), "", ""},
		{Source, "rtsp://cam/", "MARKER\r\n", ""},
		{Source, "rtsp://cam/", strings.Repeat("a", maxSecret+1), ""},
		{Destination, "rtmps://host/live", "MARKER", "host:443"},
		{Destination, "rtmp://host/", "MARKER", "host:1935"},
		{Destination, "rtmp://host/", "", ""},
		{Destination, "srt://host:9000?streamid=#!::m=publish,r=a", "0123456789", "host:9000"},
		{Destination, "srt://host:9000", "MARKER", ""},
		{Destination, "srt://host", "", ""},
		{Destination, "rtsp://cam/", "", ""},
	} {
		_, got, err := Endpoint{tc.url, tc.secret}.parse(tc.kind)
		if got != tc.want || (err != nil) != (tc.want == "") || err != nil && strings.Contains(strings.ToUpper(err.Error()), "MARKER") {
			t.Errorf("%s %.60s: got %q, %v, want %q", tc.kind, tc.url, got, err, tc.want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("rtsp://ann:secret@cam:8554/a?b", "")
	f.Add("srt://[::1]:9000?streamid=#!::r=a", "0123456789")
	f.Fuzz(func(t *testing.T, url, secret string) {
		for _, k := range []Kind{Source, Destination} {
			if _, address, _ := (Endpoint{url, secret}).parse(k); strings.ContainsAny(address, "@/?#\r\n") {
				t.Errorf("got the address %q", address)
			}
		}
	})
}

func TestKey(t *testing.T) {
	load := func(content string) (*Key, error) {
		path := filepath.Join(t.TempDir(), "key")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return LoadKey(path)
	}
	secret := strings.Repeat("k", minKeySize)
	if _, err := load(secret[1:] + "\n"); err == nil {
		t.Error("a short key was accepted")
	}
	key, err1 := load(secret)
	edited, err2 := load("\ufeff# a comment\r\n" + secret + "\r\n")
	binary, err3 := load("\x01\xff" + secret)
	want := Endpoint{"rtsp://cam/MARKER", "MARKER"}
	r := record{id: ID{Source, "yard", "main"}, Endpoint: want}
	err4 := key.seal(&r)
	value, err := json.Marshal(r)
	if err := errors.Join(err, err1, err2, err3, err4); err != nil || strings.Contains(string(value), "MARKER") {
		t.Fatalf("got %s, %v", value, err)
	}
	stored := func(k Kind, room, name string) record {
		return decode(k, cluster.Item{Room: room, Name: name, Value: value})
	}
	if got, err := edited.open(stored(Source, "yard", "main")); got != want {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	for name, tc := range map[string]struct {
		key *Key
		r   record
	}{
		"no key": {nil, r}, "wrong key": {binary, r}, "truncated": {key, record{Sealed: r.Sealed[:3]}},
		"other kind": {key, stored(Destination, "yard", "main")},
		"other room": {key, stored(Source, "hall", "main")},
		"other name": {key, stored(Source, "yard", "side")},
	} {
		if _, err := tc.key.open(tc.r); !errors.Is(err, errKey) {
			t.Errorf("%s: got %v, want %v", name, err, errKey)
		}
	}
}
