package rtmp

import "testing"

func TestParsePath(t *testing.T) {
	for in, want := range map[[2]string][3]string{
		{"", ""}:                               {},
		{"room", ""}:                           {"room"},
		{"room/", " key\n"}:                    {"room", "", "key"},
		{"room/pub/", ""}:                      {"room", "pub"},
		{"room/pub", "a/b+c="}:                 {"room", "pub", "a/b+c="},
		{"room", "a%2Fb"}:                      {"room", "", "a/b"},
		{"room", "100%"}:                       {"room", "", "100%"},
		{"room?x=1", "key?y=2"}:                {"room", "", "key"},
		{"room?token=key", ""}:                 {"room", "", "key"},
		{"room?token=a", "b"}:                  {"room", "", "a/b"},
		{"room", "?token=key"}:                 {"room", "", "key"},
		{"room", "pub?x=1&token=a+b"}:          {"room", "pub", "a+b"},
		{"room?token=key&publication=pub", ""}: {"room", "pub", "key"},
		{"room", "key?publication=pub"}:        {"room", "pub", "key"},
		{"room/pub?publication=pub", "key"}:    {"room", "pub", "key"},
		{"room/pub", "key?publication=other"}:  {"room", "pub/other", "key"},
		{"", "room"}:                           {"room"},
		{"", "room/pub/key"}:                   {"room", "pub", "key"},
		{"a/b/c", "key"}:                       {"a", "b/c", "key"},
	} {
		if room, publication, key := parsePath(in[0], in[1]); [3]string{room, publication, key} != want {
			t.Errorf("%q: got %q %q %q, want %q", in, room, publication, key, want)
		}
	}
}

func TestRemotePath(t *testing.T) {
	for in, want := range map[[2]string][2]string{
		{"/live", ""}:                {"live"},
		{"/live/", "key"}:            {"live", "key"},
		{"", "key"}:                  {"", "key"},
		{"/live", "live"}:            {"live", "live"},
		{"/live/key?a=b", "key?a=b"}: {"live", "key?a=b"},
		{"/live/key", ""}:            {"live", "key"},
		{"/room/pub", "key"}:         {"room/pub", "key"},
		{"/room/pub/", ""}:           {"room/pub"},
		{"/room/pub/key?a=b/c", ""}:  {"room/pub", "key?a=b/c"},
		{"/live?backup=1", "key"}:    {"live?backup=1", "key"},
		{"/live?backup=1/key", ""}:   {"live?backup=1", "key"},
	} {
		if app, name := remotePath(remote("rtmp://localhost"+in[0], in[1])); [2]string{app, name} != want {
			t.Errorf("%q: got %q %q, want %q", in, app, name, want)
		}
	}
}
