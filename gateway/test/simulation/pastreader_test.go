package simulation

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// The callers that read the past.
const (
	anonymous  = "anonymous"
	subscriber = "subscriber"
	recorder   = "recorder"
)

var (
	// The path of a media playlist has a key, which the reader replaces with its token.
	playlistPath = regexp.MustCompile(`(?m)^[^#/\n]+(/.+)$`)
	sliceStamp   = regexp.MustCompile(fmt.Sprintf(`\d{%d}`, stampSize))
)

// storedFile is a piece, and when a caller first received it.
type storedFile struct {
	path, audience string
	received       time.Time
}

// pastReader is a caller on one node. It fails the test if it gets what the settings of that
// node forbid, so it can also read from an isolated one.
type pastReader struct {
	*world
	node          *machine
	caller, token string
	erased        time.Time // what the node must know of past.erased
}

func (w *world) newPastReader(m *machine, caller string) pastReader {
	r := pastReader{world: w, node: m, caller: caller}
	switch caller {
	case subscriber:
		r.token = w.api.mint(caller, auth.Subscribe)
	case recorder:
		r.token = w.api.mint(caller, auth.Subscribe, auth.Record)
	}
	return r
}

// readPast may get less than is stored, because it meets faults and moves.
func (w *world) readPast() {
	r := w.newPastReader(w.anyNode(), pick(w, anonymous, subscriber, recorder))
	w.note("%s reads the past on %s: %v", r.caller, r.node.name, r.playSpans())
}

// checkPast requires that a node that has caught up serves nothing that is erased or hidden, and
// that what it lists plays.
func (w *world) checkPast() {
	m := pick(w, w.machines.connected()...)
	for _, caller := range []string{anonymous, subscriber, recorder} {
		r := w.newPastReader(m, caller)
		r.erased = w.past.erased
		if w.machines.isPartitioned() {
			_ = r.playSpans() // the isolated node may hold a part of them
		} else {
			w.within(recoveryLimit, "the listed spans play", r.playSpans)
		}
		if len(w.past.files) > 0 {
			r.requestAgain(pick(w, w.past.files...))
		}
	}
}

// get requests something of the past. allows reports whether the caller may have an audience's
// media of a time, by the node's settings before or after the request.
func (r pastReader) get(path string) (resp response, allows func(audience string, at time.Time) bool) {
	before, _ := r.node.Registry().Room(pastRoom)
	resp = r.request(r.node, r.token, "GET", path, "")
	after, _ := r.node.Registry().Room(pastRoom)
	return resp, func(audience string, at time.Time) bool {
		return r.erased.Sub(at) <= maxTransit && (r.maySee(before, audience, at) || r.maySee(after, audience, at))
	}
}

func (r pastReader) maySee(room cluster.Room, audience string, at time.Time) bool {
	switch {
	case room.DVR == nil, at.Before(room.DVR.Erased.Truncate(time.Millisecond)), room.DVR.Started.Sub(at) > maxTransit:
		return false
	case r.caller == recorder:
		return true
	case room.Locked, !room.DVR.Viewers, audience == "locked":
		return false
	}
	return r.caller == subscriber || room.Public && audience == "public"
}

// playSpans plays each span that the node lists, and returns the first failure.
func (r pastReader) playSpans() error {
	resp, allows := r.get("/v1/rooms/" + pastRoom + "/dvr")
	if !resp.isOK() {
		if allows("public", time.Now()) {
			return fmt.Errorf("the list for %s on %s: got %v", r.caller, r.node.name, resp)
		}
		return nil
	}
	var list struct{ Items []fixture.DVRSpan }
	if err := json.Unmarshal(resp.body, &list); err != nil {
		r.Fatal(err)
	}
	for _, span := range list.Items {
		if !allows(span.Audience, span.From) {
			r.Fatalf("a hidden span is listed: %s gets %+v on %s", r.caller, span, r.node.name)
		}
	}
	for _, span := range list.Items {
		if err := r.play(span); err != nil {
			return fmt.Errorf("%+v for %s on %s: %w", span, r.caller, r.node.name, err)
		}
	}
	return nil
}

// play fetches the playlists, the pieces and the clip of a span.
func (r pastReader) play(span fixture.DVRSpan) error {
	const top = "/dvr/" + pastRoom
	index, _ := r.get(top + "/index.m3u8" + span.Query())
	variant := playlistPath.FindSubmatch(index.body)
	if !index.isOK() || variant == nil {
		return fmt.Errorf("the index: got %v", index)
	}
	path := top + "/-" + string(variant[1])
	resp, _ := r.get(path)
	playlist := fixture.HLSParse(path, string(resp.body))
	if !resp.isOK() || len(playlist.Segments) == 0 {
		return fmt.Errorf("%s: got %v with %d pieces", path, resp, len(playlist.Segments))
	}
	for _, path := range slices.Concat([]string{playlist.Init, top + "/clip.mp4" + span.Query()}, playlist.Segments) {
		media, _ := r.get(path)
		if !media.isOK() {
			return fmt.Errorf("%s: got %v", path, media)
		}
		r.checkFrames(path, span.Audience, media.body)
		if strings.HasSuffix(path, ".m4s") && !slices.ContainsFunc(r.past.files, func(f storedFile) bool { return f.path == path }) {
			r.past.files = append(r.past.files, storedFile{path, span.Audience, time.Now()})
		}
	}
	return nil
}

// checkFrames requires that no frame was sent before an erasure, or for a narrower audience.
func (r pastReader) checkFrames(path, audience string, media []byte) {
	for _, stamp := range sliceStamp.FindAll(media, -1) {
		nanoseconds, _ := strconv.ParseInt(string(stamp), 10, 64) // it has only digits
		switch sent := time.Unix(0, nanoseconds); {
		case r.partitions.contain(sent, -maxTransit):
		case r.erased.Sub(sent) > maxTransit:
			r.Fatalf("an erased frame is served: %s on %s has that of %v", path, r.node.name, sent.Sub(r.start))
		case audience != "locked" && r.past.locked.contain(sent, maxTransit), audience == "public" && r.past.private.contain(sent, maxTransit):
			r.Fatalf("a frame has too wide an audience: %s is %s, and has that of %v", path, audience, sent.Sub(r.start))
		}
	}
}

// requestAgain requests a piece by a URL that any caller may have kept.
func (r pastReader) requestAgain(f storedFile) {
	if resp, allows := r.get(f.path); resp.isOK() && !allows(f.audience, f.received) {
		r.Fatalf("a hidden piece is served: %s gets %s on %s", r.caller, f.path, r.node.name)
	}
}
