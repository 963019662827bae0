package ingest

import (
	"net/url"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// forwardPath takes a POST whose body and response are gob streams. The entry node sends a hello
// and then frameMessages, and the owner sends notices. Nodes of different releases share a
// cluster, so fields may be added, also to bridge.Request and bridge.Format, but not renamed.
const forwardPath = "/node/ingest"

// hello asks for a session.
type hello struct {
	Request         bridge.Request
	Resumed         bool       // see admit.Client
	Query           url.Values // likewise
	Handover, Video bool       // see cue
	// Original is always set. Without it, an owner of 0.6.0 drops the encoder's own audio.
	Original bool
}

func (h hello) cue() cue { return cue{handover: h.Handover, video: h.Video} }

// frameMessage is a frame or, with End, the last message.
type frameMessage struct {
	Format     *bridge.Format // only if it differs from the track's previous one
	Video, Key bool
	Announced  bridge.Tracks
	Dropped    bridge.Tracks
	Packets    bridge.Packets
	PTS, DTS   time.Duration
	Data       []byte
	End        diagnosis.Cause
}

// size returns the bytes of the fields whose length the encoder chooses.
func (m frameMessage) size() int { return len(m.Data) + m.Format.Size() }

// notice is a message of the owner. The first accepts the hello, unless it has a Problem.
type notice struct {
	Problem, Detail string
	Query           url.Values      // of a request to move, which is any later notice without End
	End             diagnosis.Cause // the session has ended
}

// formats holds the formats that one connection has carried last, by Format.Video.
type formats map[bool]*bridge.Format

func (last formats) pack(f bridge.Frame) frameMessage {
	m := frameMessage{Video: f.Format.Video, Key: f.Key, Announced: f.Announced, Dropped: f.Dropped, Packets: f.Packets, PTS: f.PTS, DTS: f.DTS, Data: f.Data}
	if last[m.Video] != f.Format {
		last[m.Video], m.Format = f.Format, f.Format
	}
	return m
}

// unpack returns a frame whose Format is nil if none has been sent.
func (last formats) unpack(m frameMessage) bridge.Frame {
	if m.Format != nil {
		last[m.Video] = m.Format
	}
	return bridge.Frame{Format: last[m.Video], Key: m.Key, Announced: m.Announced, Dropped: m.Dropped, Packets: m.Packets, PTS: m.PTS, DTS: m.DTS, Data: m.Data}
}
