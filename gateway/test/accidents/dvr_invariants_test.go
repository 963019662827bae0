package accidents

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

const (
	// cacheLimit is how long a node may use an outdated listing.
	cacheLimit = 70 * time.Second
	// deletionLimit is how long an order may take. A lower keep waits for an hour while the clock is in
	// doubt, and the store is swept every 15 minutes.
	deletionLimit = 77 * time.Minute
)

var renditionURI = regexp.MustCompile(`(?m)^[^#\n].*$`)

// check requires that all promised video is stored, and that the rooms play their part of it.
func (w *dvrWorld) check() {
	w.awaitReplication()
	w.checkStored()
	w.checkEvictionsCounted()
	m := w.anyNode()
	for _, room := range roomNames {
		w.within(cacheLimit, func() error {
			played, err := w.playRoom(m, room)
			if err != nil {
				return err
			}
			if missing := w.missing(room, w.model.playable(room), played); len(missing) > 0 {
				return fmt.Errorf("stored video does not play: %s on %s lacks the frames %v", room, m.name, missing)
			}
			return nil
		})
	}
}

// checkDuringFault requests the spans that played before the fault, and those that are listed now.
// Any request may fail, but one that succeeds must be right.
func (w *dvrWorld) checkDuringFault() {
	w.awaitReplication()
	m := w.anyNode()
	for _, room := range roomNames {
		for _, query := range slices.Sorted(maps.Keys(w.spans[room])) {
			_, _ = w.playRange(m, room, query, w.spans[room][query])
		}
		_, _ = w.playRoom(m, room)
	}
}

// checkStored requires that each promised frame is in some file, unless the disk may be full.
func (w *dvrWorld) checkStored() {
	w.expire()
	gone := w.model.where((*frame).isPromised).without(w.scanAll().frames())
	if w.detached != nil {
		gone = gone.without(w.detached.frames)
	}
	if len(gone) > 0 {
		if !w.isDiskSmall {
			w.Fatalf("video was deleted without a reason: no file has the frames %v", gone)
		}
		w.note("the frames %v are gone from a full disk", gone)
		w.evicted += time.Duration(len(gone)) * frameInterval
		w.model.release(gone)
	}
}

// checkEvictionsCounted requires that the metrics explain what is gone from full disks.
func (w *dvrWorld) checkEvictionsCounted() {
	if w.evicted == 0 {
		return
	}
	var counted float64
	for _, m := range w.machines {
		counted += w.evictedSeconds(m)
	}
	if w.evicted.Seconds() > counted+1 {
		w.Fatalf("video was deleted without being counted: %v are gone, and %.1f s were counted as evicted", w.evicted, counted)
	}
}

// missing returns the wanted frames that a room has not played, although it must.
func (w *dvrWorld) missing(room string, want, played frameSet) frameSet {
	missing := want.without(played)
	if len(missing) == 0 {
		return nil
	}
	w.checkStored() // they may just have expired, or been evicted
	if w.detached != nil {
		missing = missing.without(w.detached.frames)
	}
	playable := w.model.playable(room)
	return missing.where(func(n int) bool { return playable[n] })
}

// playRoom plays each span that a node lists. Their frames are promised from then on.
func (w *dvrWorld) playRoom(m *machine, room string) (frameSet, error) {
	body, err := w.get(m, "/v1/rooms/"+room+"/dvr")
	if err != nil {
		if !w.model.hasDVR(room) {
			err = nil
		}
		return nil, err
	}
	all, spans := frameSet{}, map[string]frameSet{}
	for _, span := range decode[struct{ Items []fixture.DVRSpan }](w.world, body).Items {
		want := w.model.playable(room).where(func(n int) bool {
			return w.sent[n].Sub(span.From) > time.Second && span.To.Sub(w.sent[n]) > time.Second
		})
		played, err := w.playRange(m, room, span.Query(), want)
		if err != nil && len(want) > 0 { // otherwise, the rest of a segment may be all that is listed
			return nil, err
		}
		spans[span.Query()] = played
		maps.Copy(all, played)
	}
	for n := range all {
		w.model.frames[n].wasListed = true
	}
	if !w.hasFault {
		w.spans[room] = spans
	}
	return all, nil
}

// playRange returns the frames of a range's clip. It fails the test if the clip or the playlist
// succeeds without a wanted frame.
func (w *dvrWorld) playRange(m *machine, room, query string, want frameSet) (frameSet, error) {
	clip, clipErr := w.getMedia(m, room, "/dvr/"+room+"/clip.mp4"+query)
	if clipErr == nil {
		if missing := w.missing(room, want, clip); len(missing) > 0 {
			w.Fatalf("a clip is incomplete: %s%s on %s has the frames %v, and lacks %v", room, query, m.name, clip, missing)
		}
	}
	playlist, err := w.playPlaylist(m, room, query)
	if err != nil {
		return nil, err
	}
	if missing := w.missing(room, want, playlist); len(missing) > 0 {
		w.Fatalf("a playlist is incomplete: %s%s on %s has the frames %v, and lacks %v", room, query, m.name, playlist, missing)
	}
	return clip, clipErr
}

func (w *dvrWorld) playPlaylist(m *machine, room, query string) (frameSet, error) {
	index, err := w.get(m, "/dvr/"+room+"/index.m3u8"+query)
	if err != nil {
		return nil, err
	}
	path := "/dvr/" + room + "/" + string(renditionURI.Find(index))
	playlist, err := w.get(m, path)
	if err != nil {
		return nil, err
	}
	all := frameSet{}
	for _, segment := range fixture.HLSParse(path, string(playlist)).Segments {
		frames, err := w.getMedia(m, room, segment)
		if err != nil {
			return nil, err
		}
		maps.Copy(all, frames)
	}
	return all, nil
}

// getMedia returns the frames of a clip or a segment. It fails the test if one must not be served.
func (w *dvrWorld) getMedia(m *machine, room, path string) (frameSet, error) {
	body, err := w.get(m, path)
	frames := framesIn(body)
	if ordered := frames.where(func(n int) bool { return w.model.ordered[n] }); len(ordered) > 0 {
		w.Fatalf("video that was ordered away is served: %s on %s has the frames %v", path, m.name, ordered)
	}
	orphans := frames.where(func(n int) bool {
		f := w.model.frames[n]
		return f.room != room || f.isPromised() && !w.model.belongs(f)
	})
	if len(orphans) > 0 {
		w.Fatalf("orphans are served: %s on %s has the frames %v", path, m.name, orphans)
	}
	return frames, err
}

// checkOrdersCarriedOut waits until no file is left whose frames have all been ordered away.
func (w *dvrWorld) checkOrdersCarriedOut() {
	if w.clockError != 0 { // the nodes would come to trust the clock
		return
	}
	w.adoptPrefix()
	w.within(deletionLimit, func() error {
		for path, frames := range w.scanAll() {
			if len(frames.without(w.model.due)) == 0 {
				return fmt.Errorf("video that was ordered away is still stored: %s has the frames %v", path, frames)
			}
		}
		return nil
	})
	w.note("all orders have been carried out")
}
