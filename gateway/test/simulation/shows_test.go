package simulation

import (
	"fmt"
	"time"

	"github.com/sluicemedia/sluice/auth"
)

const maxViewers = 3

// show is a room with media.
type show struct {
	room       string
	publisher  *client // nil while there is none
	viewers    []credential
	recordings []string // the IDs of those that have started
}

func (s *show) takeViewer() (v credential, ok bool) {
	if ok = len(s.viewers) > 0; ok {
		v, s.viewers = s.viewers[0], s.viewers[1:]
	}
	return v, ok
}

func (s *show) close() {
	for _, v := range s.viewers {
		v.client.close()
	}
	if s.publisher != nil {
		s.publisher.close()
	}
	s.publisher, s.viewers = nil, nil
}

func (w *world) publish() {
	if s := pick(w, w.shows...); s.publisher == nil {
		name := w.newName("publisher")
		w.note("%s publishes to %s", name, s.room)
		s.publisher = pick(w, w.startPublisher, w.startStandardPublisher, w.startEncoder)(name, s.room, w.api.mint(name, auth.Publish))
	}
}

func (w *world) unpublish() {
	if s := pick(w, w.shows...); s.publisher != nil {
		w.note("everyone leaves %s", s.room)
		s.close()
	}
}

// play adds a viewer, who may first join the room to get a room token.
func (w *world) play() {
	s := pick(w, w.shows...)
	if s.publisher == nil || len(s.viewers) == maxViewers {
		return
	}
	v := credential{id: w.newName("viewer"), room: s.room}
	v.token = w.api.mint(v.id, auth.Subscribe)
	if s.room == "registered" && pick(w, true, false) {
		if joined := w.act(w.anyNode(), v.token, "POST", "/v1/rooms/"+s.room+"/join", "{}"); w.succeeded(joined) {
			v.token = joined.Token
		}
	}
	w.note("%s plays %s", v.id, s.room)
	v.client = w.startViewerAs(pick(w, nil, &standardClient{delay: 500 * time.Millisecond}), v.id, s.room, v.token)
	s.viewers = append(s.viewers, v)
}

func (w *world) leave() {
	if v, ok := pick(w, w.shows...).takeViewer(); ok {
		w.note("%s leaves", v.id)
		v.client.close()
	}
}

// record starts a recording, or stops the latest. Both may be refused, as the room may not be live yet.
func (w *world) record() {
	s, m, stops := pick(w, w.shows...), w.anyNode(), pick(w, true, false)
	if stops && len(s.recordings) > 0 {
		w.operate(m, "POST", "/v1/recordings/"+s.recordings[len(s.recordings)-1]+"/stop", "")
	} else if r := w.operate(m, "POST", "/v1/rooms/"+s.room+"/recordings", "{}"); r.isOK() {
		s.recordings = append(s.recordings, r.ID)
	}
}

// moveRoom may be refused too, for example if the target is draining.
func (w *world) moveRoom() {
	w.operate(w.anyNode(), "POST", "/v1/rooms/"+pick(w, w.shows...).room+"/move", fmt.Sprintf(`{"to":%q}`, w.anyNode().name))
}
