package whep

import (
	"log/slog"
	"net/netip"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

type discardingSocket struct{}

func (discardingSocket) WriteToUDPAddrPort(b []byte, _ netip.AddrPort) (int, error) {
	return len(b), nil
}

func TestOnlyGStreamerGetsNoRTX(t *testing.T) {
	plane := egress.NewPlane(slog.New(slog.DiscardHandler), discardingSocket{})
	defer plane.Close()
	v := plane.NewViewer(egress.ViewerConfig{Streams: []egress.StreamConfig{{Kind: "video", SSRC: 1, RTXSSRC: 2}}})
	vp8 := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000}
	codec := negotiate.Codec{RTXPayloadType: 97}
	codec.RTPCodecCapability, codec.PayloadType = vp8, 96
	for _, tt := range []struct {
		name, mid  string
		extensions map[packet.ExtensionKind]uint8
		rtx        bool
	}{
		{"a browser", "1", map[packet.ExtensionKind]uint8{packet.ExtensionTransportCC: 1, packet.ExtensionPlayoutDelay: 2}, true},
		{"a player without extensions", "1", nil, true},
		{"a player with named sections", "video", nil, true},
		{"GStreamer with transport-cc", "video0", map[packet.ExtensionKind]uint8{packet.ExtensionTransportCC: 1}, true},
		{"GStreamer", "video0", nil, false},
	} {
		sections := []negotiate.ViewerSection{
			{Kind: "audio"}, {Kind: "video", MID: tt.mid, SSRC: 1, RTXSSRC: 2, Codecs: []negotiate.Codec{codec}, Extensions: tt.extensions},
		}
		if f, ok := sink("video", v, sections).Format(vp8); !ok || (f.RTXPayloadType != 0) != tt.rtx || !tt.rtx && !f.NACK {
			t.Errorf("%s: got %+v, want retransmissions, and RTX: %t", tt.name, f, tt.rtx)
		}
	}
}
