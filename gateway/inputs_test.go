package gateway_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestBroadcastSettings(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	settings := func(r fixture.Response) string {
		v := fixture.Decode[struct {
			Transcode, HLS, Backup json.RawMessage
			Audio                  json.RawMessage `json:"program_audio"`
			Mix                    json.RawMessage
		}](t, r)
		return strings.Join([]string{string(v.Transcode), string(v.HLS), string(v.Backup), string(v.Audio), string(v.Mix)}, " ")
	}
	const defaults = `"off" false null null null`
	if got := settings(n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"name":"show"}`)); got != defaults {
		t.Errorf("got %s, want %s", got, defaults)
	}
	for _, step := range [][2]string{
		{
			`{"transcode":"auto","hls":true,"backup":"spare","program_audio":"mic","mix":{}}`,
			`"auto" true "spare" "mic" {"name":"mix","layout":"grid","sources":[],"height":720}`,
		},
		{`{"mix":{"sources":["b","a"],"height":360}}`, `"auto" true "spare" "mic" {"name":"mix","layout":"grid","sources":["b","a"],"height":360}`},
		{`{"mix":{"layout":"pip","height":null},"hls":false}`, `"auto" false "spare" "mic" {"name":"mix","layout":"pip","sources":["b","a"],"height":720}`},
		{`{"transcode":null,"backup":null,"program_audio":null,"mix":null}`, defaults},
	} {
		changed := n.Do(t, "PATCH", "/v1/rooms/show", fixture.AsJSON, step[0])
		if got := settings(changed); got != step[1] {
			t.Errorf("%s: got %s, want %s", step[0], got, step[1])
		}
		if copied := n.Do(t, "PATCH", "/v1/rooms/show", fixture.AsJSON, changed.Body); copied.Body != changed.Body {
			t.Errorf("sending the room back: got %s, want %s", copied.Body, changed.Body)
		}
	}
}

func TestBroadcastSettingsRefusals(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t)
	n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"name":"show","mix":{"sources":["a"]}}`)
	for body, detail := range map[string]string{
		`{"transcode":"on"}`:            "transcode must be off or auto",
		`{"hls":"yes"}`:                 "hls",
		`{"backup":"a/b"}`:              "backup must be",
		`{"program_audio":".."}`:        "program_audio must be",
		`{"on_air":{"video":"a"}}`:      "read-only",
		`{"mix":"grid"}`:                "an object",
		`{"mix":{"filter":"hflip"}}`:    "Unknown field `mix.filter`",
		`{"mix":{"height":360.0}}`:      "`mix.height` must be an integer",
		`{"mix":{"layout":"a;b"}}`:      "grid or pip",
		`{"mix":{"name":"a"}}`:          "the mix itself",
		`{"mix":{"name":"a b"}}`:        "mix.name",
		`{"mix":{"sources":["a","a"]}}`: "twice",
		`{"mix":{"sources":["[0:v]"]}}`: "names of publications",
		`{"mix":{"height":181}}`:        "even number",
		`{"mix":{"height":2160}}`:       "180 to 1080",
		`{"mix":{"sources":["a","b","c","d","e","f","g","h","i","j"]}}`: "at most 9",
	} {
		r := n.Do(t, "PATCH", "/v1/rooms/show", fixture.AsJSON, body)
		if r.StatusCode != http.StatusBadRequest && r.StatusCode != http.StatusUnprocessableEntity || !strings.Contains(r.Body, detail) {
			t.Errorf("%s: got %d %s, want a refusal with %q", body, r.StatusCode, r.Body, detail)
		}
	}
	if r := n.Do(t, "POST", "/v1/rooms", fixture.AsJSON, `{"mix":{"sources":["mix"]}}`); r.StatusCode != http.StatusUnprocessableEntity {
		t.Errorf("a new room whose mix contains itself: got %d, want 422", r.StatusCode)
	}
}
