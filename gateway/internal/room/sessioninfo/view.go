package sessioninfo

import (
	"cmp"
	"slices"

	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/internal/rtc/sse"
	"github.com/sluicemedia/sluice/whep"
)

// Session is a session in the JSON of the API. Nodes exchange it in the same form.
type Session struct {
	ID          string       `json:"id"`
	Room        string       `json:"room"`
	Publication string       `json:"publication"`
	Role        session.Role `json:"role"`
	Identity    string       `json:"identity,omitempty"`
	Claimed     bool         `json:"claimed,omitempty"` // the caller chose the identity
	Name        string       `json:"name,omitempty"`    // the display name
	Preview     bool         `json:"preview,omitempty"` // see session.Labels
	Expires     *httpx.Time  `json:"expires,omitempty"` // the session ends with its token
	State       string       `json:"state"`
	Cause       *string      `json:"cause"`
	Advice      *advice      `json:"advice"` // null for a healthy session
	Since       httpx.Time   `json:"since"`
	Protocol    string       `json:"protocol"`
	Transport   string       `json:"transport"`
	Node        string       `json:"node"`
	Tracks      []Track      `json:"tracks"`
	Stats       stats        `json:"stats"`
	Layer       *whep.Layer  `json:"layer,omitempty"` // of a viewer that has received video
	sse.Offsets              // set only for the viewer's own status request
}

// advice explains a session's cause to its user.
type advice struct {
	Title string `json:"title"`
	Next  string `json:"next"` // what to do
	Type  string `json:"type"` // the page that explains the cause
}

// Track is a published track in the JSON of the API.
type Track struct {
	Kind     string    `json:"kind"`
	Codec    string    `json:"codec"`
	Layers   []layer   `json:"layers"` // the publisher's, best first, then the derived ones
	Original *original `json:"original,omitempty"`
}

type original struct {
	Codec      string `json:"codec"`
	SampleRate int    `json:"sample_rate"`
	Channels   int    `json:"channels"`
	Converting bool   `json:"converting"`
}

type layer struct {
	RID     string  `json:"rid"`    // "" without simulcast
	Width   int     `json:"width"`  // 0 if unknown or not video
	Height  int     `json:"height"` // likewise
	FPS     float64 `json:"fps"`
	Bitrate uint64  `json:"bitrate"` // bit/s
	Active  bool    `json:"active"`
	Derived bool    `json:"derived"` // a transcoder makes it
	Codec   string  `json:"codec"`
}

type stats struct {
	RTT        int64   `json:"rtt_ms"`
	Loss       float64 `json:"loss"` // fraction of packets, 0 to 1
	Jitter     int64   `json:"jitter_ms"`
	Bitrate    uint64  `json:"bitrate"` // bit/s
	NACKs      uint64  `json:"nacks"`
	PLIs       uint64  `json:"plis"`
	FirstFrame *int64  `json:"first_frame_ms,omitempty"`
	Freezes    *int64  `json:"freezes,omitempty"` // only if the player reports them
	Sent       *sent   `json:"sent,omitempty"`    // only for a WebRTC viewer
}

type sent struct {
	MediaBytes           uint64 `json:"media_bytes"`
	RedundantBytes       uint64 `json:"redundant_bytes"`
	RetransmittedPackets uint64 `json:"retransmitted_packets"`
}

// describe converts a session. pub is its publication, or zero for a viewer.
func (d *Directory) describe(s session.Info, pub sfu.PublicationInfo) Session {
	out := Session{
		ID: s.ID, Room: s.Labels.Room, Publication: s.Labels.Publication, Role: s.Role, Preview: s.Labels.Preview,
		Identity: s.Labels.Identity, Name: s.Labels.Name, Claimed: access.AdmissionOf(s.Labels).Participant().Claimed,
		State: s.State, Cause: httpx.StringOrNil(string(s.Cause)), Since: httpx.Time(s.Since),
		Protocol: cmp.Or(s.Labels.Protocol, "webrtc"), Transport: cmp.Or(s.Transport, mux.TransportUDP), Node: d.cfg.NodeID,
		Tracks: sentTracks(pub), Stats: statsOf(s, pub), Layer: d.cfg.WHEP.Layer(s.ID),
	}
	out.Stats.Freezes = d.cfg.Freezes(s.ID)
	if current, isViewer := d.cfg.WHEP.Publication(s.ID); isViewer {
		out.Publication = current
	}
	if expires := s.Labels.Token.Expires; !expires.IsZero() {
		if refreshed, known := d.cfg.Tokens.Expires(s.ID); known {
			expires = refreshed
		}
		out.Expires = new(httpx.Time(expires))
	}
	if a, ok := d.Advice(s.Cause); ok && s.Cause != "" {
		out.Advice = &advice{Title: a.Title, Next: a.ForViewer(), Type: "/problems/" + string(s.Cause)}
		if s.Role == session.RolePublisher {
			out.Advice.Next = a.ForPublisher()
		}
	}
	return out
}

func statsOf(s session.Info, pub sfu.PublicationInfo) stats {
	out := stats{RTT: s.RTT.Milliseconds()}
	if p := pub.Packets; s.Labels.Protocol != "" && p.Lost > 0 { // the tracks of a converted protocol show no loss
		out.Loss = float64(p.Lost) / float64(p.Received+p.Lost)
	}
	for _, t := range pub.Tracks {
		out.Bitrate += t.Stats.Bitrate
		out.NACKs += t.Stats.NACKs
		out.PLIs += t.Stats.PLIs
		if expected := t.Stats.Packets + t.Stats.Lost; t.Kind == "video" && t.Stats.Lost > 0 {
			out.Loss = float64(t.Stats.Lost) / float64(expected)
		}
	}
	if v := s.Viewer; v != nil {
		out.Loss, out.Jitter = v.LossFraction, v.Jitter.Milliseconds()
		out.NACKs, out.PLIs = v.NACKs, v.KeyframeRequests
		out.Sent = &sent{MediaBytes: v.Bytes, RedundantBytes: v.Redundant, RetransmittedPackets: v.Retransmitted}
		if v.RTT > 0 {
			out.RTT = v.RTT.Milliseconds()
		}
		if !v.FirstVideo.IsZero() {
			out.FirstFrame = new(v.FirstVideo.Sub(s.Since).Milliseconds())
		}
	}
	return out
}

// sentTracks returns the tracks as the publisher sends them, without derived layers.
func sentTracks(pub sfu.PublicationInfo) []Track {
	tracks := Tracks(pub)
	for i := range tracks {
		tracks[i].Layers = slices.DeleteFunc(tracks[i].Layers, func(l layer) bool { return l.Derived })
	}
	return tracks
}

// Tracks converts the tracks of a publication.
func Tracks(pub sfu.PublicationInfo) []Track {
	tracks := make([]Track, 0, len(pub.Tracks))
	for _, t := range pub.Tracks {
		track := Track{Kind: t.Kind, Codec: t.Codec, Layers: make([]layer, 0, len(t.Layers)), Original: (*original)(t.Original)}
		for _, l := range t.Layers {
			track.Layers = append(track.Layers, layer(l))
		}
		tracks = append(tracks, track)
	}
	return tracks
}
