package conformance

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/whep"
)

// Viewer plays audio and video with pion until it is closed, and records the packets
// and sender reports that it receives.
type Viewer struct {
	PC      *webrtc.PeerConnection
	Session *whep.ClientSession

	http    *http.Client
	reading sync.WaitGroup
	up      chan struct{} // closed once connected

	mu      sync.Mutex // guards the fields below
	packets map[string][]ViewerPacket
	reports map[string][]rtcp.SenderReport
	ssrcs   map[string]webrtc.SSRC
}

// ViewerPacket is a received packet with its arrival time.
type ViewerPacket struct {
	At time.Time
	rtp.Packet
}

// Play starts a viewer at a WHEP endpoint and returns once it is connected. ctx limits
// the call, not the lifetime of the viewer.
func Play(ctx context.Context, endpoint string, target *Target) (*Viewer, error) {
	pc, err := newPionAPI().NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		return nil, fmt.Errorf("conformance: create peer connection: %w", err)
	}
	v := &Viewer{
		PC: pc, http: target.newClient(), up: make(chan struct{}), packets: map[string][]ViewerPacket{},
		reports: map[string][]rtcp.SenderReport{}, ssrcs: map[string]webrtc.SSRC{},
	}
	var once sync.Once
	pc.OnConnectionStateChange(func(s webrtc.PeerConnectionState) {
		if s == webrtc.PeerConnectionStateConnected {
			once.Do(func() { close(v.up) })
		}
	})
	pc.OnTrack(func(track *webrtc.TrackRemote, receiver *webrtc.RTPReceiver) {
		v.reading.Go(func() { v.readReports(track.Kind().String(), receiver) })
		v.reading.Go(func() { v.readMedia(track) })
	})
	only := webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly}
	for _, kind := range []webrtc.RTPCodecType{webrtc.RTPCodecTypeAudio, webrtc.RTPCodecTypeVideo} {
		_, e := pc.AddTransceiverFromKind(kind, only)
		err = errors.Join(err, e)
	}
	if err == nil {
		client := whep.Client{URL: endpoint, Token: target.Token, HTTP: v.http}
		v.Session, err = client.Play(ctx, pc)
	}
	if err == nil {
		select {
		case <-v.up:
		case <-ctx.Done():
			err = fmt.Errorf("conformance: the viewer did not connect: %w", ctx.Err())
		}
	}
	if err != nil {
		v.Close()
		return nil, err
	}
	return v, nil
}

func (v *Viewer) readMedia(track *webrtc.TrackRemote) {
	kind := track.Kind().String()
	v.mu.Lock()
	v.ssrcs[kind] = track.SSRC()
	v.mu.Unlock()
	for {
		p, _, err := track.ReadRTP()
		if err != nil {
			return
		}
		v.mu.Lock()
		v.packets[kind] = appendLimited(v.packets[kind], ViewerPacket{time.Now(), *p})
		v.mu.Unlock()
	}
}

func (v *Viewer) readReports(kind string, receiver *webrtc.RTPReceiver) {
	for {
		packets, _, err := receiver.ReadRTCP()
		if err != nil {
			return
		}
		for _, p := range packets {
			if sr, ok := p.(*rtcp.SenderReport); ok {
				v.mu.Lock()
				v.reports[kind] = appendLimited(v.reports[kind], *sr)
				v.mu.Unlock()
			}
		}
	}
}

// Packets returns the packets of a kind ("audio" or "video") received so far.
func (v *Viewer) Packets(kind string) []ViewerPacket {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.packets[kind])
}

// Reports returns the sender reports of a kind received so far.
func (v *Viewer) Reports(kind string) []rtcp.SenderReport {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.reports[kind])
}

// RequestKeyframe sends a PLI for the video.
func (v *Viewer) RequestKeyframe() error {
	v.mu.Lock()
	ssrc := v.ssrcs["video"]
	v.mu.Unlock()
	return v.PC.WriteRTCP([]rtcp.Packet{&rtcp.PictureLossIndication{MediaSSRC: uint32(ssrc)}})
}

// Close deletes the session and closes the connection.
func (v *Viewer) Close() {
	if v.Session != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second) // the caller's context may be done
		_ = v.Session.Close(ctx)                                                // the session may already have ended
		cancel()
	}
	v.http.CloseIdleConnections()
	_ = v.PC.Close() // best effort
	v.reading.Wait()
}
