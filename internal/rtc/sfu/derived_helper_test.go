package sfu

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/bitstream"
)

var (
	size720 = bitstream.Size{Width: 1280, Height: 720}
	size480 = bitstream.Size{Width: 640, Height: 480}
	size240 = bitstream.Size{Width: 320, Height: 240}
)

// h264KeyOf returns an aggregation packet with a keyframe of the given size, in whole
// macroblocks.
func h264KeyOf(s bitstream.Size) []byte {
	golomb := func(n int) string {
		text := fmt.Sprintf("%b", n+1)
		return strings.Repeat("0", len(text)-1) + text
	}
	sps := append([]byte{0x67, 0x42, 0xe0, 0x1f}, bits("110110100"+golomb(s.Width/16-1)+golomb(s.Height/16-1)+"11001")...)
	return slices.Concat([]byte{24, 0, byte(len(sps))}, sps, []byte{0, 2, 0x68, 0xce, 0, 2, 0x65, 0x88})
}

// videoFeed is the sender of a source or of a derived track.
type videoFeed struct {
	*source
	track   *Track
	size    bitstream.Size
	seq     uint16
	stopped bool
}

func (f *videoFeed) send(timestamp uint32, payloads ...[]byte) {
	for i, payload := range payloads {
		f.seq++
		b := datagram(f.seq, timestamp, payload)
		if i == len(payloads)-1 {
			b[1] |= 0x80 // marker
		}
		f.write(b)
	}
	synctest.Wait()
}

func (f *videoFeed) frame(timestamp uint32, key bool) {
	switch isH264 := f.track.codec == bitstream.H264; {
	case f.stopped:
	case key && isH264:
		f.send(timestamp, h264KeyOf(f.size))
	case key:
		f.send(timestamp, vp8KeyOf(f.size))
	case isH264:
		f.send(timestamp, []byte{0x41, 0x9a})
	default:
		f.send(timestamp, vp8Delta)
	}
}

// numberedFeed is the sender of a relayed track.
type numberedFeed struct{ *videoFeed }

func (f numberedFeed) ReadNumbered(b []byte) (int, Number, error) {
	n, err := f.Read(b)
	return n, Number{Seq: 1<<16 + uint64(b[2])<<8 + uint64(b[3]), Arrived: time.Now()}, err
}

// transcoded is a publisher of one video at 25 fps, and its transcoder.
type transcoded struct {
	*Claim
	t         *testing.T
	rs        *Rooms
	source    *videoFeed
	clip      []clipFrame // if not nil, the source sends this
	derived   []*videoFeed
	timestamp uint32
}

// withTranscoded runs f on a live 720p publication in a room with Settings.Transcode.
func withTranscoded(t *testing.T, codec webrtc.RTPCodecCapability, f func(p *transcoded)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		rs := newRooms(t, Config{})
		if err := rs.Put("r", Settings{Transcode: true}); err != nil {
			t.Fatal(err)
		}
		f(publishTranscoded(t, rs, "", codec, ClaimConfig{Video: true}))
	})
}

func publishTranscoded(t *testing.T, rs *Rooms, name string, codec webrtc.RTPCodecCapability, cfg ClaimConfig) *transcoded {
	t.Helper()
	pub := publishCodec(t, rs, "r", name, codec, cfg)
	if err := pub.Start(); err != nil {
		t.Fatal(err)
	}
	p := &transcoded{Claim: pub.Claim, t: t, rs: rs, source: &videoFeed{source: pub.src, track: pub.track, size: size720}}
	p.frame(true)
	return p
}

// add adds a derived track that has sent nothing.
func (p *transcoded) add(rid string, codec webrtc.RTPCodecCapability, size bitstream.Size) *videoFeed {
	p.t.Helper()
	f := &videoFeed{source: newSource(p.t), size: size}
	var err error
	f.track, err = p.source.track.Derive(TrackConfig{Kind: "video", Codec: codec, SSRC: 9, RID: rid}, f)
	if err != nil {
		p.t.Fatal(err)
	}
	p.derived = append(p.derived, f)
	return f
}

// derive adds a derived track that starts with a keyframe.
func (p *transcoded) derive(rid string, codec webrtc.RTPCodecCapability, size bitstream.Size) *videoFeed {
	p.t.Helper()
	f := p.add(rid, codec, size)
	f.frame(p.timestamp, true)
	return f
}

func (p *transcoded) frame(key bool) {
	p.timestamp += 3600
	if p.clip != nil {
		p.source.send(p.timestamp, p.clip[int(p.timestamp/3600)%len(p.clip)].payloads...)
	} else {
		p.source.frame(p.timestamp, key)
	}
	for _, f := range p.derived {
		f.frame(p.timestamp, key)
	}
}

// run sends frames without keyframes for the duration d.
func (p *transcoded) run(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		time.Sleep(40 * time.Millisecond)
		p.frame(false)
	}
}

// watcher is a subscription and its video.
type watcher struct {
	*Subscription
	*viewer
}

// watch starts a viewer of the program that accepts the given video codecs.
func (p *transcoded) watch(codecs ...string) watcher {
	p.t.Helper()
	w := watcher{subscribe(p.t, p.rs, "r"), &viewer{}}
	var mimeTypes []string
	for _, c := range codecs {
		mimeTypes = append(mimeTypes, "video/"+c)
	}
	w.start([kinds]sink{video: {out: w.viewer, format: plays(mimeTypes...)}})
	return w
}

// want checks the layer that w receives; "none" stands for no video.
func (p *transcoded) want(w watcher, rid string) {
	p.t.Helper()
	synctest.Wait()
	got := "none"
	if t, ok := w.from().(*Track); ok {
		got = t.cfg.RID
	}
	if got != rid {
		p.t.Errorf("got the layer %q, want %q", got, rid)
	}
}

// wantListed checks the RIDs that w can select.
func (p *transcoded) wantListed(w watcher, rids ...string) {
	p.t.Helper()
	var got []string
	layers, _ := w.Layers()
	for _, l := range layers {
		got = append(got, l.RID)
	}
	if !slices.Equal(got, rids) {
		p.t.Errorf("got the layers %q, want %q", got, rids)
	}
}

func (p *transcoded) choose(w watcher, want Selection) {
	p.t.Helper()
	if err := w.Select(want); err != nil {
		p.t.Fatalf("select %+v: %v", want, err)
	}
	p.frame(true)
}

func (p *transcoded) follow() *Follower {
	p.t.Helper()
	f, err := p.rs.Follow("r")
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(f.Close)
	return f
}

func (p *transcoded) muteVideo(muted bool) {
	p.t.Helper()
	if _, err := p.rs.Mute("r", "main", Muted{Video: muted}); err != nil {
		p.t.Fatal(err)
	}
}
