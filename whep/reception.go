package whep

import "github.com/sluicemedia/sluice/internal/rtc/sfu"

// Layer describes the video layer that a viewer receives, and why. It is the data of
// EventLayer.
type Layer struct {
	RID      string `json:"rid"`
	Width    int    `json:"width"`
	Height   int    `json:"height"`
	Spatial  int    `json:"spatial_layers,omitempty"` // within the stream; 0: all
	Temporal int    `json:"temporal_layers,omitempty"`
	Paused   bool   `json:"paused"`
	Auto     bool   `json:"auto"`
	Cause    string `json:"cause"`
	Estimate int64  `json:"estimate"` // bit/s; 0: not known
	Feedback string `json:"feedback"`
}

// Layer returns the current layer of the viewer with the given public ID. It returns
// nil if there is no such viewer or it has had no video.
func (e *Endpoint) Layer(publicID string) *Layer {
	sub, err := e.subscriptions.Find(publicID)
	if err != nil {
		return nil
	}
	return layerOf(sub)
}

func layerOf(sub *sfu.Subscription) *Layer {
	r, ok := sub.Reception()
	if !ok {
		return nil
	}
	return &Layer{r.RID, r.Width, r.Height, r.Spatial, r.Temporal, r.Paused, r.Auto, string(r.Cause), r.Estimate, string(r.Feedback)}
}

// emitLayer emits the viewer's current layer. The caller must hold emitMu.
func (v *viewer) emitLayer() {
	l := layerOf(v.sub)
	v.mu.Lock()
	defer v.mu.Unlock()
	if l != nil && v.live {
		_ = v.events.Stand(EventLayer, l) // numbers and strings always encode
	}
}
