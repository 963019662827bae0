package relay

import (
	"fmt"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// version is the version of the relay protocol. Adding a field needs no new version,
// because older nodes ignore it.
const version = 1

// message is a control message between nodes. An empty message is a heartbeat.
type message struct {
	// Sent by the node that pulls.
	Hello    *hello  `json:"hello,omitempty"`
	Want     *want   `json:"want,omitempty"`
	Keyframe *uint16 `json:"keyframe,omitempty"` // ID of a track that needs a keyframe
	Below    *int    `json:"below,omitempty"`    // number of nodes downstream of the sender
	Draining *bool   `json:"draining,omitempty"` // see hello
	// Demand holds what the viewers on and beyond the sender need from a transcoder, by
	// publication. An empty map means nothing.
	Demand map[string]demand `json:"demand,omitzero"`

	// Sent by the node that serves.
	Welcome     *welcome     `json:"welcome,omitempty"`
	Refusal     *refusal     `json:"refusal,omitempty"`
	Publication *publication `json:"publication,omitempty"`
	Ended       *uint16      `json:"ended,omitempty"`    // ID of a track that has ended
	Gone        *uint32      `json:"gone,omitempty"`     // ID of a publication that has ended
	Complete    bool         `json:"complete,omitempty"` // all current publications have been sent, from their last keyframes
	Withheld    []string     `json:"withheld,omitempty"` // with Complete: sessions not offered because of their path
	Program     *string      `json:"program,omitempty"`  // the publication that is the program; "" for none
	Reattach    bool         `json:"reattach,omitempty"` // ask the source for another parent, and keep this one until then

	// Sent by both: the number of viewers on other nodes, by publication.
	Watching map[string]int `json:"watching,omitzero"` // an empty map means no viewers
}

type hello struct {
	Version int    `json:"version"`
	Node    string `json:"node"`
	Room    string `json:"room"`
	// Urgent is set by a node that lost its parent and will soon ask for another.
	Urgent bool `json:"urgent,omitempty"`
	// Eager requests all simulcast layers from the start.
	Eager bool       `json:"eager,omitempty"`
	Have  []position `json:"have,omitempty"`
	// OnDemand means that of the current tracks only those in Have start unrequested.
	OnDemand bool `json:"on_demand,omitempty"`
	// Derived is always set. Without it, a parent of 0.6.0 sends no derived layers.
	Derived bool `json:"derived,omitempty"`
	// Original asks for an encoder's original audio too.
	Original bool `json:"original,omitempty"`

	Region string `json:"region,omitempty"`
	// Redirected means that the node's source is not the one that it connects to.
	Redirected bool `json:"redirected,omitempty"`
	// Draining means that the node is about to leave, and should get no children.
	Draining bool `json:"draining,omitempty"`
	// Unreachable names a parent that the node was redirected to in vain.
	Unreachable string `json:"unreachable,omitempty"`
}

// position is the last packet of a track that a node has received.
type position struct {
	Session string `json:"session"`
	Track   string `json:"track"` // track.key
	Seq     uint64 `json:"seq"`
}

type welcome struct {
	Version int    `json:"version"`
	Node    string `json:"node"`
}

// refusal tells a node why it cannot pull a room from here, and where to try instead.
type refusal struct {
	Reason  string `json:"reason"`
	Parent  string `json:"parent,omitempty"`
	Standby string `json:"standby,omitempty"`
}

// Reasons for a refusal.
const (
	reasonFull    = "full" // connect to Parent instead
	reasonGone    = "gone" // the room was deleted
	reasonStop    = "stopping"
	reasonLoop    = "loop"
	reasonVersion = "version"
)

// demand is an sfu.Demand.
type demand struct {
	H264 sfu.Need `json:"h264,omitempty"`
	VP8  sfu.Need `json:"vp8,omitempty"`
}

type want struct {
	Track uint16 `json:"track"`
	On    bool   `json:"on"`
	After uint64 `json:"after,omitempty"` // last packet already received
}

type publication struct {
	ID         uint32   `json:"id"`
	Name       string   `json:"name"`
	Session    string   `json:"session"`
	Identity   string   `json:"identity,omitempty"`
	Title      string   `json:"title,omitempty"` // the publisher's display name
	Live       bool     `json:"live,omitempty"`
	Age        int64    `json:"age"` // milliseconds since the publisher started
	MutedAudio bool     `json:"muted_audio,omitempty"`
	MutedVideo bool     `json:"muted_video,omitempty"`
	HasVideo   bool     `json:"video,omitempty"`       // the publisher announced video
	AudioCodec string   `json:"audio_codec,omitempty"` // see sfu.ClaimConfig
	VideoCodec string   `json:"video_codec,omitempty"`
	Payer      string   `json:"payer,omitempty"`    // see sfu.Relayed
	Delivery   string   `json:"delivery,omitempty"` // see sfu.Offer; likewise
	Path       []string `json:"path"`
	Tracks     []track  `json:"tracks,omitempty"`

	since time.Time // start time by the receiver's clock
}

type track struct {
	ID       uint16  `json:"id"`
	SSRC     uint32  `json:"ssrc"` // at the publisher's node; changes when a track is replaced
	Kind     string  `json:"kind"`
	MimeType string  `json:"codec"`
	Rate     uint32  `json:"rate"`
	Channels uint16  `json:"channels,omitempty"`
	Format   string  `json:"format,omitempty"`
	RID      string  `json:"rid,omitempty"`
	Width    int     `json:"width,omitempty"`
	Height   int     `json:"height,omitempty"`
	FPS      float64 `json:"fps,omitempty"`
	Bitrate  uint64  `json:"bitrate,omitempty"`
	Active   bool    `json:"active,omitempty"`
	Derived  bool    `json:"derived,omitempty"`  // made by a transcoder
	Original bool    `json:"original,omitempty"` // see sfu.Offer
	BFrames  bool    `json:"b_frames,omitempty"`
	On       bool    `json:"on,omitempty"` // sent without being requested
}

// key identifies a track within its session, identically on all nodes.
func (t *track) key() string { return fmt.Sprintf("%s/%s/%d", t.Kind, t.RID, t.SSRC) }

func (t *track) layer() sfu.LayerInfo {
	return sfu.LayerInfo{RID: t.RID, Width: t.Width, Height: t.Height, FPS: t.FPS, Bitrate: t.Bitrate, Active: t.Active}
}

// codec returns the track's codec. Its only feedback is PLI, because a link loses no
// packets.
func (t *track) codec() webrtc.RTPCodecCapability {
	c := webrtc.RTPCodecCapability{MimeType: t.MimeType, ClockRate: t.Rate, Channels: t.Channels, SDPFmtpLine: t.Format}
	if t.Kind == "video" {
		c.RTCPFeedback = []webrtc.RTCPFeedback{{Type: "nack", Parameter: "pli"}}
	}
	return c
}

func describe(o sfu.TrackOffer) track {
	return track{
		SSRC: o.SSRC, Kind: o.Kind, MimeType: o.Codec.MimeType, Rate: o.Codec.ClockRate, Channels: o.Codec.Channels,
		Format: o.Codec.SDPFmtpLine, RID: o.Layer.RID, Width: o.Layer.Width, Height: o.Layer.Height,
		FPS: o.Layer.FPS, Bitrate: o.Layer.Bitrate, Active: o.Layer.Active, Derived: o.Derived, BFrames: o.BFrames,
	}
}

// equivalent reports whether two descriptions differ too little to be worth an update.
func (p *publication) equivalent(o *publication) bool {
	if p.Live != o.Live || p.Delivery != o.Delivery || p.MutedAudio != o.MutedAudio || p.MutedVideo != o.MutedVideo || len(p.Path) != len(o.Path) || len(p.Tracks) != len(o.Tracks) {
		return false
	}
	for i := range p.Path {
		if p.Path[i] != o.Path[i] {
			return false
		}
	}
	for i := range p.Tracks {
		a, b := p.Tracks[i], o.Tracks[i]
		tenths := uint64(15)
		if a.Kind == "video" || a.RID != "" { // the other node compares its viewers' bandwidth with this rate
			tenths = 11
		}
		if 10*max(a.Bitrate, b.Bitrate) > tenths*min(a.Bitrate, b.Bitrate) {
			return false
		}
		a.Bitrate, a.FPS, a.On = b.Bitrate, b.FPS, b.On
		if a != b {
			return false
		}
	}
	return true
}

const (
	maxDepth        = 4 // nodes between a publisher and a viewer
	maxPublications = 1024
	maxTracks       = 64
	maxPositions    = 4096
	maxText         = 4096
)

// validate enforces the limits on a received message and sets the publication's start
// time.
func (m *message) validate() error {
	if h := m.Hello; h != nil && len(h.Have) > maxPositions {
		return fmt.Errorf("%w: %d positions", errFrame, len(h.Have))
	}
	if h := m.Hello; h != nil && max(len(h.Region), len(h.Unreachable)) > maxText || m.Program != nil && len(*m.Program) > maxText {
		return fmt.Errorf("%w: name of more than %d bytes", errFrame, maxText)
	}
	if n := max(len(m.Watching), len(m.Demand)); n > maxPublications {
		return fmt.Errorf("%w: viewers of %d publications", errFrame, n)
	}
	p := m.Publication
	if p == nil {
		return nil
	}
	if len(p.Tracks) > maxTracks || len(p.Path) == 0 || len(p.Path) > maxDepth || p.Age < 0 {
		return fmt.Errorf("%w: publication with %d tracks and a path of %d nodes", errFrame, len(p.Tracks), len(p.Path))
	}
	for _, text := range []string{p.Session, p.Identity, p.Title} {
		if len(text) > maxText {
			return fmt.Errorf("%w: string of %d bytes", errFrame, len(text))
		}
	}
	p.since = time.Now().Add(-time.Duration(min(p.Age, 1<<40)) * time.Millisecond)
	return nil
}
