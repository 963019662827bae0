package api

import (
	"cmp"
	"errors"
	"net/http"
	"net/netip"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/node/ratelimit"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// minSecretLength is that of a static key, in bytes. A shorter name may be part of any word.
const minSecretLength = 8

// Refuse counts and logs the refusal of a client of another protocol like that of an offer.
// It returns the status and a text for the client.
func (s *Server) Refuse(protocol string, role session.Role, room string, from netip.Addr, err error) (status int, text string) {
	t, detail := ProblemOf(err)
	if isClientMistake(t.Status) && !s.failures.Allow(ratelimit.Subnet(from)) {
		s.limited.Add(1)
		t, detail = ProblemOf(problem.New("too-many-failures"))
	}
	s.refusals.WithLabelValues(string(role), t.Name).Inc()
	log := s.cfg.Log.Debug
	if t.Name != "not-live" && s.logRate.Allow() {
		log = s.cfg.Log.Info
	}
	switch t.Name { // their usual remedies name an HTTP header
	case "unauthorized":
		if !errors.Is(err, sfu.ErrOffAir) {
			detail = "Add the key, as in " + keyExample(protocol) + "."
		}
	case "invalid-token":
		detail = cmp.Or(detail, "Check the key for missing or added characters, such as a slash, or ask the operator for a new one.")
	}
	if t.Status != http.StatusConflict {
		room, err = s.hideUnknownRoom(room, err)
	}
	log("session refused", "protocol", protocol, "room", room, "status", t.Status, "problem", t.Name, "err", err)
	return t.Status, t.Title + " " + cmp.Or(detail, t.Remedy)
}

// keyExample shows where a client of a protocol puts its key.
func keyExample(protocol string) string {
	switch protocol {
	case "srt":
		return "the stream ID publish:ROOM:KEY"
	case "rtsp":
		return "rtsp://any:KEY@HOST:PORT/ROOM"
	default:
		return "rtmp://HOST/ROOM/KEY"
	}
}

// hideUnknownRoom returns a room and an error for the log. It removes the name from both unless
// the room was created, because a client that omits the room sends its key in that place.
func (s *Server) hideUnknownRoom(room string, err error) (string, error) {
	if room == "" {
		return room, err
	}
	if _, created := s.cfg.Node.Registry.Room(room); created {
		return room, err
	}
	if err != nil && len(room) >= minSecretLength {
		err = errors.New(strings.ReplaceAll(err.Error(), room, "ROOM"))
	}
	return "", err
}

// reportEncoder calls Config.OnEncoder. OBS and ffmpeg do not show why an offer was refused,
// whereas a page does.
func (s *Server) reportEncoder(r *Request, route *Route, res result) {
	if s.cfg.OnEncoder == nil || route.Opens != session.RolePublisher || r.Header.Get("Origin") != "" {
		return
	}
	switch {
	case res.status == http.StatusCreated:
		s.cfg.OnEncoder(r.Room(), "whip", "", "")
	case res.problem != "" && res.problem != "too-many-failures":
		doc := DocumentOf(res.err)
		s.cfg.OnEncoder(r.Room(), "whip", res.problem, doc.Title+" "+doc.Detail)
	}
}
