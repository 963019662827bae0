//go:build e2e && long && linux

package changes_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/internal/media/bitstream"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// switchLayers are the derived layers of TestE2ECodecSwitch, by RID.
var switchLayers = map[string]struct {
	codec   string
	picture recordingtest.Picture
}{
	"t144v": {"VP8", recordingtest.Picture{Width: 240, Height: 144, Kbps: 200}},
	"t96":   {"H264", recordingtest.Small},
}

// switchSource feeds a source's track, and writes derived frames that are two frames late.
type switchSource struct {
	packets    chan *rtp.Packet
	isVP8      bool
	timestamps []uint32
	derived    map[*frameio.Source]*recordingtest.Clip
}

func (s *switchSource) Packet(p *rtp.Packet) {
	if n := len(s.timestamps); s.isVP8 { // the descriptor of a browser with temporal layers
		id := uint16(1<<15 - 100 + n)
		p.Payload = append([]byte{0x80 | p.Payload[0]&0x10, 0xe0, 0x80 | byte(id>>8), byte(id), byte(n), 0}, p.Payload[bitstream.ParseVP8(p.Payload).Length:]...)
	}
	s.packets <- p
	if !p.Marker {
		return
	}
	s.timestamps = append(s.timestamps, p.Timestamp)
	if n := len(s.timestamps) - 3; n >= 0 {
		for out, clip := range s.derived {
			_ = out.WriteFrame(s.timestamps[n], clip.Frames[n%len(clip.Frames)]) // a failure shows as missing frames
		}
	}
}

func (*switchSource) Report(uint64, uint32) {}

func (*switchSource) WriteRTCP([]rtcp.Packet) error { return nil }

func (s *switchSource) Read(b []byte) (int, error) {
	if p, ok := <-s.packets; ok {
		return p.MarshalTo(b)
	}
	return 0, io.EOF
}

// switchClips encodes the derived layers, with H264 in the format of frameio.
func switchClips(t *testing.T) map[string]*recordingtest.Clip {
	t.Helper()
	clips := make(map[string]*recordingtest.Clip)
	for rid, l := range switchLayers {
		clip := recordingtest.Video(t, l.codec, l.picture)
		clips[rid] = clip
		if l.codec != "H264" {
			continue
		}
		clip.Codec.SDPFmtpLine = "packetization-mode=1;profile-level-id=42e01f"
		for i, annexB := range clip.Frames {
			clip.Frames[i] = nil
			for nal := range bytes.SplitSeq(annexB, []byte{0, 0, 1}) {
				nal = bytes.TrimRight(nal, "\x00")
				if len(nal) > 0 {
					clip.Frames[i] = append(binary.BigEndian.AppendUint32(clip.Frames[i], uint32(len(nal))), nal...)
				}
			}
		}
	}
	return clips
}

// publishSwitchable publishes a source and its derived layers in a room until stop is called.
func publishSwitchable(t *testing.T, rooms *sfu.Rooms, room string, clip *recordingtest.Clip, derived map[string]*recordingtest.Clip) (stop func()) {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	claim, err := rooms.Publish(room, "", sfu.ClaimConfig{Video: true})
	must(err)
	must(claim.Start())
	src := &switchSource{packets: make(chan *rtp.Packet), isVP8: clip.Codec.MimeType == webrtc.MimeTypeVP8, derived: map[*frameio.Source]*recordingtest.Clip{}}
	track, err := claim.AddTrack(sfu.TrackConfig{Kind: "video", Codec: clip.Codec}, src)
	must(err)
	for rid, c := range derived {
		out := frameio.NewSource(c.Codec, nil, nil)
		cfg := out.TrackConfig()
		cfg.RID, src.derived[out] = rid, c
		_, err := track.Derive(cfg, out)
		must(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var sending sync.WaitGroup
	sending.Go(func() { (&recordingtest.Sender{Clip: clip}).Run(ctx, time.Now(), src) })
	stop = sync.OnceFunc(func() {
		cancel()
		sending.Wait()
		close(src.packets)
		for out := range src.derived {
			out.Close()
		}
		claim.Close()
	})
	t.Cleanup(stop)
	gatewaytest.Eventually(t, "the room is live", func() bool { info, _ := rooms.Info(room); return info.Live })
	return stop
}

// Browsers keep decoding when their video changes between layers of different codecs, also
// while lost packets are retransmitted.
func TestE2ECodecSwitch(t *testing.T) { switchCodecs(t, 15) }

// switchCodecs waits for a number of frames after each switch. It returns the lowest share of
// the frames sent during a switch that a browser has decoded.
func switchCodecs(t *testing.T, frames int) (lowest float64) {
	t.Helper()
	lowest = 1
	lab := gatewaytest.NewLab(t)
	d := &harness.Desktop{NS: lab.Namespace("desktop")}
	lab.Veth("lan", d.NS, netip.MustParsePrefix(harness.DesktopAddress+"/24"), lab.Namespace("router"), netip.MustParsePrefix("10.77.0.1/24"))
	run := func(tool string, args ...string) {
		if out, err := d.NS.Command(t.Context(), gatewaytest.Tool(t, tool), args...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", tool, err, out)
		}
	}
	run("ip", "route", "add", "default", "via", "10.77.0.1")
	var node *gatewaytest.Node
	if err := d.NS.Do(func() error { node = gatewaytest.StartOn(t, harness.DesktopAddress); return nil }); err != nil {
		t.Fatal(err)
	}
	// Drop every 30th datagram of RTP.
	run("nft", fmt.Sprintf("table ip loss { chain in { type filter hook input priority 0; udp sport %d @th,64,2 2 numgen inc mod 30 == 29 drop; }; }", node.MediaAddr().Port()))
	player, derived := d.ServeTestdata(t)+"/minimal-whep.html?whep="+node.URL()+"/whep/", switchClips(t)
	sources := make(map[string]*recordingtest.Clip)
	for _, codec := range []string{"VP8", "VP9", "AV1", "H264"} {
		sources[codec] = recordingtest.Video(t, codec, recordingtest.Large)
	}
	play := func(browser string, open func(string, gatewaytest.PageOptions) *gatewaytest.Page, codecs []string, rids ...string) {
		for _, codec := range codecs {
			room := strings.ToLower(browser + "-" + codec)
			stop := publishSwitchable(t, node.Rooms(), room, sources[codec], derived)
			page := open(player+room, gatewaytest.PageOptions{Light: true})
			page.Wait("video", harness.JoinLimit, func(r gatewaytest.Report) bool { return r.In("video").FramesDecoded > 30 })
			for _, rid := range rids {
				lowest = min(lowest, selectLayer(t, page, room, rid, frames))
			}
			if in := page.Report().In("video"); in.NackCount == 0 {
				t.Errorf("%s: got no NACKs in %+v", room, in)
			}
			page.Close()
			stop()
		}
	}
	play("Chromium", gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{Namespace: d.NS}).Open, []string{"VP8", "AV1", "H264"}, "t144v", "t96", "source", "t96", "t144v", "source")
	play("Firefox", gatewaytest.StartFirefox(t, d.NS).Open, []string{"VP8", "VP9", "AV1"}, "t144v", "source")
	return lowest
}

// selectLayer selects a layer, and waits until the page has decoded a number of its frames. It
// returns the share of the frames sent meanwhile that were decoded.
func selectLayer(t *testing.T, page *gatewaytest.Page, room, rid string, frames int) float64 {
	t.Helper()
	width := recordingtest.Large.Width
	if l, ok := switchLayers[rid]; ok {
		width = l.picture.Width
	}
	before, status := page.Report(), 0
	page.Eval(fmt.Sprintf(`fetch(%q, {method: 'POST', headers: {'Content-Type': 'application/json'}, body: '{"rid":%q}'}).then((r) => r.status)`, before.Session+"/layer", rid), &status)
	if status != 200 {
		t.Fatalf("%s: select %s: got status %d", room, rid, status)
	}
	switched := page.Wait(room+" on "+rid, harness.JoinLimit, func(r gatewaytest.Report) bool { return r.In("video").FrameWidth == width })
	after := page.Wait(room+" goes on", harness.JoinLimit, func(r gatewaytest.Report) bool {
		return r.In("video").FramesDecoded >= switched.In("video").FramesDecoded+frames
	})
	decoded, sent := after.In("video").FramesDecoded-before.In("video").FramesDecoded, int((after.Now-before.Now)*30/1000)
	t.Logf("%s to %s (%s): %d of %d frames decoded, %d PLIs", room, rid, after.In("video").Codec, decoded, sent, after.In("video").PliCount-before.In("video").PliCount)
	return float64(decoded) / float64(sent)
}
