package doctor

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestRoomWarningsAreBounded(t *testing.T) {
	t.Parallel()
	for laterPages, want := range map[string]string{
		`{"items":[{"name":"a","warnings":["on page two"]}]}`:     "on page two",
		`{"items":[{"name":"a","warnings":["w"]}],"next":"more"}`: "more than 20 warnings",
		`{"next":"more"}`: "first 10000 rooms",
		`<html>`:          "cannot be read",
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			page := `{"next":"more"}`
			if r.FormValue("cursor") == "more" {
				page = laterPages
			}
			w.Write([]byte(page))
		}))
		v := remoteCheck{rooms: server.URL, client: server.Client()}
		if got := v.roomWarnings(t.Context()); len(got) == 0 || !strings.Contains(got[len(got)-1].Seen, want) {
			t.Errorf("%s: got %+v, want %q last", laterPages, got, want)
		}
		server.Close()
	}
}
