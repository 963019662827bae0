package whep

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"github.com/sluicemedia/sluice/internal/base/jsonbody"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const relLayer = "urn:ietf:params:whep:ext:core:layer"

// ProblemLayer is the problem type of a request for a layer that does not exist.
const ProblemLayer = "layer-unknown"

// layerRequest is the body of a layer selection request. Unknown keys are ignored.
type layerRequest struct {
	MediaID          *string `json:"mediaId"`
	RID              string  `json:"rid"`
	EncodingID       string  `json:"encodingId"` // the name of rid in older drafts
	SpatialLayerID   *uint8  `json:"spatialLayerId"`
	TemporalLayerID  *uint8  `json:"temporalLayerId"`
	MaxSpatialLayer  *uint8  `json:"maxSpatialLayerId"`
	MaxTemporalLayer *uint8  `json:"maxTemporalLayerId"`
	MaxWidth         uint32  `json:"maxWidth"`
	MaxHeight        uint32  `json:"maxHeight"`

	steeringRequest
}

// layerView is an item of EventLayers. An inactive layer has a bit rate of 0.
type layerView struct {
	RID      string  `json:"rid,omitempty"`
	Spatial  *int    `json:"spatialLayerId,omitempty"`
	Temporal *int    `json:"temporalLayerId,omitempty"`
	Width    int     `json:"width,omitempty"`
	Height   int     `json:"height,omitempty"`
	FPS      float64 `json:"fps,omitempty"`
	Bitrate  uint64  `json:"bitrate"`
	Active   bool    `json:"active"`
	Selected bool    `json:"selected"`          // the viewer receives this layer
	Derived  bool    `json:"derived,omitempty"` // a transcoder makes it
	Codec    string  `json:"codec"`
}

func (e *Endpoint) layerURL(id string) string { return e.Sessions.SessionURL(id) + "/layer" }

// PostLayer selects the layer of a viewer's video (WHEP layer selection extension). It
// responds with 200, and the switch happens at the layer's next keyframe. It returns
// session.ErrNotFound, a *negotiate.OfferError, or an error from [session.ReadJSON] or
// [sfu.Subscription.Select].
//
// The request may also change the session's publication, priority and paused kinds; see
// [sfu.Subscription.Steer].
func (e *Endpoint) PostLayer(w http.ResponseWriter, r *http.Request, id string) error {
	v, err := e.viewers.Find(id)
	if err != nil {
		return err
	}
	body, err := session.ReadJSON(w, r)
	if err != nil {
		return err
	}
	var req layerRequest
	if malformed, ok := errors.AsType[*jsonbody.Error](jsonbody.DecodeKnown(body, &req)); ok {
		return refuse(session.ProblemJSON, "%s Send a JSON object such as {\"mediaId\":\"0\",\"rid\":\"h\"}.", malformed.Detail)
	}
	if req.steeringRequest != (steeringRequest{}) {
		return e.steer(w, v, &req)
	}
	want, err := v.selection(&req)
	if err != nil {
		return err
	}
	return v.choose(w, want)
}

// DeleteLayer restores automatic layer selection. It returns session.ErrNotFound if
// there is no such viewer.
func (e *Endpoint) DeleteLayer(w http.ResponseWriter, _ *http.Request, id string) error {
	v, err := e.viewers.Find(id)
	if err != nil {
		return err
	}
	return v.choose(w, sfu.Selection{})
}

func (v *viewer) choose(w http.ResponseWriter, want sfu.Selection) error {
	if err := v.sub.Select(want); err != nil {
		return err
	}
	writeEmpty(w)
	return nil
}

func writeEmpty(w http.ResponseWriter) {
	h := w.Header()
	h.Set("Cache-Control", "private, no-store")
	h.Set("Content-Length", "0")
	w.WriteHeader(http.StatusOK)
}

// selection validates a request and converts it to an sfu.Selection.
func (v *viewer) selection(req *layerRequest) (want sfu.Selection, err error) {
	if req.RID != "" && req.EncodingID != "" && req.RID != req.EncodingID {
		return want, refuse(ProblemLayer, "rid and encodingId name different layers.")
	}
	want = sfu.Selection{
		RID:      cmp.Or(req.RID, req.EncodingID),
		MaxWidth: int(req.MaxWidth), MaxHeight: int(req.MaxHeight),
	}
	want.Spatial, err = limitOf("spatialLayerId", req.SpatialLayerID, req.MaxSpatialLayer)
	if err != nil {
		return want, err
	}
	want.Temporal, err = limitOf("temporalLayerId", req.TemporalLayerID, req.MaxTemporalLayer)
	if err != nil {
		return want, err
	}
	media := v.video
	if req.MediaID != nil {
		if media, err = strconv.Atoi(*req.MediaID); err != nil {
			return want, refuse(ProblemLayer, "The mediaId %.20q is not the zero-based index of a section of the offer.", *req.MediaID)
		}
	}
	if media < 0 || media != v.video {
		return want, refuse(ProblemLayer, "Section %d of the offer is not the video that this session plays.", media)
	}
	return want, nil
}

// limitOf combines the two ways to select the layers of scalable video: an exact layer
// ID and a maximum.
func limitOf(key string, id, maxID *uint8) (limit sfu.LayerLimit, err error) {
	switch {
	case id == nil && maxID == nil:
	case id == nil:
		limit = sfu.LayerLimit{Layers: int(*maxID) + 1}
	case maxID != nil && *id > *maxID:
		return limit, refuse(ProblemLayer, "%s exceeds the requested maximum.", key)
	default:
		limit = sfu.LayerLimit{Layers: int(*id) + 1, Exact: true}
	}
	return limit, nil
}

// emitLayers emits the available layers and the viewer's current one. Most of possibly
// thousands of viewers have no event stream, so for those the work is deferred until
// one opens.
func (v *viewer) emitLayers() {
	v.emitMu.Lock()
	defer v.emitMu.Unlock()
	v.mu.Lock()
	v.layersStale = !v.events.Heard(EventLayers) && !v.events.Heard(EventLayer)
	layersStale := v.layersStale
	v.mu.Unlock()
	if layersStale {
		return
	}
	v.emitLayer()
	layers, selected := v.sub.Layers()
	list := make([]layerView, 0, len(layers))
	for _, l := range layers {
		view := layerView{
			RID: l.RID, Width: l.Width, Height: l.Height, FPS: l.FPS, Bitrate: l.Bitrate, Active: l.Active,
			Selected: l.RID == selected, Derived: l.Derived, Codec: l.Codec,
		}
		if !l.Active {
			view.Bitrate, view.FPS = 0, 0
		}
		list = append(list, view)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(list) == 0 && !v.hadDerived || v.video < 0 {
		return // items need a RID, which a single layer lacks
	}
	v.hadDerived = slices.ContainsFunc(list, func(l layerView) bool { return l.Derived })
	if v.live {
		_ = v.events.Stand(EventLayers, map[string][]layerView{strconv.Itoa(v.video): list}) // finite numbers always encode
	}
}

// emitStaleLayers emits the layer changes that were skipped while there was no event
// stream.
func (v *viewer) emitStaleLayers() {
	v.mu.Lock()
	due := v.layersStale && v.live
	v.mu.Unlock()
	if due {
		v.emitLayers()
	}
}

func refuse(problem, format string, args ...any) error {
	return &negotiate.OfferError{Problem: problem, Detail: fmt.Sprintf(format, args...)}
}
