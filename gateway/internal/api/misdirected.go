package api

import (
	"cmp"
	"fmt"
	"net/http"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/name"
)

// misdirected returns the handler for requests that match no route. Its problem names
// the URL that the client probably meant. It looks only at the request, so it cannot
// reveal whether a room exists.
func (s *Server) misdirected(problemType string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := &problem.Error{Type: problemType, Detail: hint(r, problemType == "not-found")}
		s.serve(w, r, nil, failingRoute("none", err))
	})
}

// hint returns the detail for a request without a route, or "" for the problem's remedy.
func hint(r *http.Request, unknownPath bool) string {
	first, rest, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	room, publication, _ := strings.Cut(rest, "/")
	isPage := first == "publish" || first == "play" || first == "embed"
	isSDP := strings.HasPrefix(strings.ToLower(r.Header.Get("Content-Type")), SDP)
	switch {
	case r.Method == http.MethodPost && first != "s" && (isPage || isSDP):
		return offerHint(strings.ToLower(first), room, cmp.Or(publication, r.URL.Query().Get("publication")))
	case !unknownPath:
		return ""
	case r.URL.Path == "/metrics" || first == "debug" && room == "pprof":
		return "Metrics and profiles are served on the address of --admin, not on that of --http."
	case isPage && name.Valid(room) && name.Valid(publication):
		return fmt.Sprintf("The page of one publication is /%s/%s?publication=%s.", first, room, publication)
	default:
		return "No page or API route has this path. A room's player is at /play/{room}, and /openapi.yaml lists the routes."
	}
}

// offerHint names the endpoint for an offer that was sent to /first/room/publication.
func offerHint(first, room, publication string) string {
	switch first {
	case "publish", "play", "embed", "meet", "recordings", "whip", "whep":
	case "api": // AliasBroadcastBox
		first, room, publication = room, "", ""
	default:
		if room == "whip" || room == "whep" { // AliasMediaMTX
			first, room = room, first
		} else {
			room = ""
		}
	}
	target := "{room}"
	if name.Valid(room) {
		target = room
		if name.Valid(publication) {
			target += "/" + publication
		}
	}
	const wrong = "This URL does not accept offers. "
	switch first {
	case "publish", "whip":
		return wrong + "To publish, POST the offer to /whip/" + target + "."
	case "play", "embed", "whep":
		return wrong + "To play, POST the offer to /whep/" + target + "."
	default:
		return wrong + "POST the offer to /whip/" + target + " to publish, or to /whep/" + target + " to play."
	}
}
