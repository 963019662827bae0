package whep

import (
	"cmp"
	"encoding/json"
	"net/http"

	"github.com/sluicemedia/sluice/internal/base/name"
	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const problemField = "field-invalid"

// steeringRequest holds the keys that Sluice adds to a layer request. An absent key leaves
// its setting unchanged.
type steeringRequest struct {
	Publication *string   `json:"publication"`
	Audio       *bool     `json:"audio"`
	Video       *bool     `json:"video"`
	Priority    *int      `json:"priority"`
	Except      *[]string `json:"except"`
}

// cutResponse is the response to a request that names a publication.
type cutResponse struct {
	After *uint32 `json:"after"` // see sfu.Cut; null if all video is of that publication
}

// steer serves a layer request that has steering keys.
func (e *Endpoint) steer(w http.ResponseWriter, v *viewer, req *layerRequest) error {
	if err := req.check(v.speakers); err != nil {
		return err
	}
	var want *sfu.Selection
	if *req != (layerRequest{steeringRequest: req.steeringRequest}) {
		selection, err := v.selection(req)
		if err != nil {
			return err
		}
		want = &selection
	}
	cut, err := e.admitAndSteer(v, req.apply, want)
	if err != nil {
		return err
	}
	if req.Publication == nil {
		writeEmpty(w)
		return nil
	}
	var response cutResponse
	if cut.HadVideo {
		response.After = &cut.After
	}
	w.Header().Set("Cache-Control", "private, no-store")
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(response) //nolint:errchkjson // the client has gone
	return nil
}

// admitAndSteer steers the viewer, unless AdmitRate refuses the media that would resume.
func (e *Endpoint) admitAndSteer(v *viewer, edit func(*sfu.Steering), want *sfu.Selection) (sfu.Cut, error) {
	v.steerMu.Lock()
	defer v.steerMu.Unlock()
	from := v.sub.Steering()
	to := from
	edit(&to)
	if e.AdmitRate != nil && (from.NoAudio && !to.NoAudio || from.NoVideo && !to.NoVideo) {
		rate := func(s sfu.Steering, selection *sfu.Selection) int64 {
			return e.Rooms.ExpectedRate(sfu.Playback{
				Room: v.labels.Room, Publication: s.Publication, NoAudio: s.NoAudio, NoVideo: s.NoVideo, Speakers: v.speakers, Selection: *selection,
			})
		}
		current := new(v.sub.Resume().Selection)
		if err := e.AdmitRate(v.labels, rate(from, current), rate(to, cmp.Or(want, current))); err != nil {
			return sfu.Cut{}, err
		}
	}
	return v.sub.Steer(edit, want)
}

func (r *steeringRequest) check(speakers bool) error {
	switch {
	case r.Priority != nil && (*r.Priority < 0 || *r.Priority > adapt.MaxPriority):
		return refuse(problemField, "priority must be from 0 to %d.", adapt.MaxPriority)
	case r.Publication != nil && speakers:
		return refuse(problemField, "The server chooses the publication of a session with follow=speakers.")
	case r.Publication != nil && !name.Valid(*r.Publication):
		return refuse(problemField, "publication must be 1 to 64 characters of A-Z a-z 0-9 . _ - without a leading dot.")
	case r.Except != nil:
		return checkExcept(problemField, *r.Except, speakers)
	}
	return nil
}

func (r *steeringRequest) apply(s *sfu.Steering) {
	if r.Publication != nil {
		s.Publication = *r.Publication
	}
	if r.Audio != nil {
		s.NoAudio = !*r.Audio
	}
	if r.Video != nil {
		s.NoVideo = !*r.Video
	}
	if r.Priority != nil {
		s.Priority = *r.Priority
	}
	if r.Except != nil {
		s.Except = *r.Except
	}
}

// Publication returns the publication that the viewer with the given public ID plays now, as
// in Target, or false if there is no such viewer.
func (e *Endpoint) Publication(publicID string) (string, bool) {
	sub, err := e.subscriptions.Find(publicID)
	if err != nil {
		return "", false
	}
	return sub.Steering().Publication, true
}
