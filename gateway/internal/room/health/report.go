package health

import "github.com/sluicemedia/sluice/internal/rtc/sfu"

// Report is a room's health in the JSON of the API.
type Report struct {
	Judgment

	Encoder *encoderView `json:"encoder"` // nil while the room is offline
	Viewers viewersView  `json:"viewers"`
	History seriesView   `json:"history"`
}

type viewersView struct {
	Connected   int `json:"connected"`
	Struggling  int `json:"struggling"`
	NotDecoding int `json:"not_decoding"`
}

type encoderView struct {
	Publication string     `json:"publication"`
	Protocol    string     `json:"protocol,omitempty"` // unknown until its node has reported it
	Video       *videoView `json:"video"`
	Audio       *audioView `json:"audio"`
}

type videoView struct {
	Codec            string  `json:"codec"`
	Width            int     `json:"width"`
	Height           int     `json:"height"`
	FPS              float64 `json:"fps"`
	Bitrate          uint64  `json:"bitrate"`
	KeyframeInterval int64   `json:"keyframe_interval_ms"` // 0 before the second keyframe
}

type audioView struct {
	Codec   string `json:"codec"` // as the encoder sends it
	Bitrate uint64 `json:"bitrate"`
}

// mainPublication returns the program, or else the first live publication.
func mainPublication(info sfu.RoomInfo) (p sfu.PublicationInfo, ok bool) {
	for _, p := range programFirst(info) {
		if p.Live {
			return p, true
		}
	}
	return p, false
}

func describeEncoder(info sfu.RoomInfo, t total) *encoderView {
	p, ok := mainPublication(info)
	if !ok {
		return nil
	}
	view := &encoderView{Publication: p.Name, Protocol: t.Publishers[p.Session].Protocol}
	if track := trackOf(p, "video"); track != nil {
		best := track.Layers[0]
		view.Video = &videoView{track.Codec, best.Width, best.Height, best.FPS, track.Stats.Bitrate, track.KeyframeInterval.Milliseconds()}
	}
	if track := trackOf(p, "audio"); track != nil {
		view.Audio = &audioView{track.Codec, track.Stats.Bitrate}
		if track.Original != nil {
			view.Audio.Codec = track.Original.Codec
		}
	}
	return view
}
