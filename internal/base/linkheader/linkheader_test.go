package linkheader

import (
	"net/http"
	"slices"
	"testing"
)

func TestFind(t *testing.T) {
	for header, want := range map[string][]string{
		`<a>; rel="ice-server"; username="u"; credential=c`:       {"a|u|c"},
		`<a>; rel=ice-server, <b>; rel=next, <c>; rel=ice-server`: {"a||", "c||"},
		`<a>; rel=ice-server; username="u\"x"; credential=c`:      {`a|u"x|c`},
		`<a>; flag; rel=ice-server`:                               {"a||"},
		`<a>; REL="next ICE-Server"; Username = u`:                {"a|u|"},
		`<a>; rel=ice-server; username=first; username=second`:    {"a|first|"},
		`<a>; rel=next; title="; rel=ice-server"`:                 nil,
		`a; rel=ice-server`:                                       nil,
	} {
		var got []string
		for _, l := range Find(http.Header{"Link": {header}}, "ice-server") {
			got = append(got, l.Target+"|"+l.Params["username"]+"|"+l.Params["credential"])
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", header, got, want)
		}
	}
}
