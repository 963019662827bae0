package whep

import (
	"encoding/base64"
	"encoding/json"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// ResumeParameter is the query parameter of a POST that carries the result of
// [Endpoint.Resume].
const ResumeParameter = "resume"

// maxResume limits the length of that parameter.
const maxResume = 512

// resumeState is the JSON form of an sfu.Resume. Nodes of different releases exchange it.
// It needs no signature, because a viewer may select any layer anyway.
type resumeState struct {
	Selected  string `json:"sel,omitempty"`
	MaxWidth  uint16 `json:"w,omitempty"`
	MaxHeight uint16 `json:"h,omitempty"`
	Spatial   uint8  `json:"s,omitempty"`
	Temporal  uint8  `json:"t,omitempty"`
	Limited   bool   `json:"lim,omitempty"`
	RID       string `json:"rid,omitempty"`
	Rate      int64  `json:"rate,omitempty"`
	Estimate  int64  `json:"est,omitempty"`
}

// Resume returns a URL-safe value for ResumeParameter, with which a new session on any
// node starts with the layer, selection and bandwidth estimate of the session id. It
// returns "" if there is no such viewer, or if the viewer would start the same way without it.
func (e *Endpoint) Resume(id string) string {
	v, err := e.viewers.Find(id)
	if err != nil {
		return ""
	}
	state := formatResume(v.sub.Resume())
	if state == "" && v.retimesStart.Load() { // any value keeps the next session from being retimed
		return base64.RawURLEncoding.EncodeToString([]byte("{}"))
	}
	return state
}

func formatResume(r sfu.Resume) string {
	want := r.Selection
	if !r.Limited && want == (sfu.Selection{}) {
		return ""
	}
	text, err := json.Marshal(resumeState{
		Selected: want.RID, MaxWidth: uint16(min(want.MaxWidth, 1<<16-1)), MaxHeight: uint16(min(want.MaxHeight, 1<<16-1)),
		Spatial: uint8(want.Spatial.Layers), Temporal: uint8(want.Temporal.Layers),
		Limited: r.Limited, RID: r.RID, Rate: r.Rate, Estimate: r.Estimate,
	})
	if err != nil {
		return ""
	}
	return base64.RawURLEncoding.EncodeToString(text)
}

// parseResume is the inverse of formatResume. It returns the zero value for anything else,
// because a viewer is better served on the best layer than refused.
func parseResume(value string) sfu.Resume {
	if value == "" || len(value) > maxResume {
		return sfu.Resume{}
	}
	var s resumeState
	if text, err := base64.RawURLEncoding.DecodeString(value); err != nil || json.Unmarshal(text, &s) != nil {
		return sfu.Resume{}
	}
	return sfu.Resume{
		Selection: sfu.Selection{
			RID: s.Selected, MaxWidth: int(s.MaxWidth), MaxHeight: int(s.MaxHeight),
			Spatial: sfu.LayerLimit{Layers: int(s.Spatial)}, Temporal: sfu.LayerLimit{Layers: int(s.Temporal)},
		},
		Limited: s.Limited, RID: s.RID, Rate: s.Rate, Estimate: s.Estimate,
	}
}
