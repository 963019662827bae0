package control

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/record"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/recording"
)

// compositePart is the number under which the URL of a composite is signed. No part has it.
const compositePart = -1

type compositeView struct {
	recording.Composite
	URL string `json:"url,omitempty"` // signed, like that of a part
}

func serveComposite(w http.ResponseWriter, r *api.Request, found record.Found) error {
	f, err := found.Source.Composite(r.Context(), found.ID)
	if errors.Is(err, recording.ErrComposing) {
		return problem.Newf("recording-unfinished", "The video is still being composed. Follow composite.progress in the recording, or wait for the event recording.composed.")
	}
	return sendFile(w, r, f, err)
}

type composeRequest struct {
	Layout recording.Layout `json:"layout"`
}

// compose queues the composite of a finished recording, or retries one that has failed.
func (h *Recordings) compose(w http.ResponseWriter, r *api.Request, found record.Found) error {
	var body composeRequest
	if err := r.ReadJSON(w, &body); err != nil {
		return err
	}
	if body.Layout != "" && !body.Layout.Valid() {
		return problem.InvalidField("layout must be grid or speaker.")
	}
	if c := found.Composite; c != nil && c.Layout.Valid() {
		body.Layout = cmp.Or(body.Layout, c.Layout)
	}
	m, err := found.Source.Compose(r.Context(), found.ID, cmp.Or(body.Layout, recording.Grid))
	if err != nil {
		return h.composeProblem(err)
	}
	return httpx.WriteJSON(w, http.StatusAccepted, h.viewer(r)(m))
}

// composeProblem explains why this node cannot compose, without the paths that the log may have.
func (h *Recordings) composeProblem(err error) error {
	switch {
	case !errors.Is(err, recording.ErrCannotCompose):
		return err
	case errors.Is(err, ffmpeg.ErrMissing):
		h.Log.Info("a composed recording was refused", "err", err)
		return problem.Newf("transcoder-unavailable", "This node cannot compose recordings, because it has no ffmpeg (--record-ffmpeg, --ffmpeg). Recording without compose works.")
	}
	return problem.Newf("transcoder-unavailable", "Refused because %v. Recording without compose works.", err)
}
