package sfu

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"
)

// mixer is a room with several cameras, which send audio and video at 25 fps, and one
// viewer of the program.
type mixer struct {
	t    *testing.T
	rs   *Rooms
	all  []*camera
	wire *wire
	sub  *Subscription
}

// camera is a publication whose payloads contain its name.
type camera struct {
	*publisher
	name          string
	audioSrc      *source
	seq, seqA     uint16
	ticks, ticksA uint32
	responsive    bool // answers keyframe requests
	answered      int
	audioTrack    *Track
	encodeDelay   time.Duration // encoder delay shown in sender reports; 0 sends no reports
	keys          int           // unrequested keyframes to send
}

func newMixer(t *testing.T, names ...string) *mixer {
	t.Helper()
	m := &mixer{t: t, rs: newRooms(t, Config{Linger: time.Hour})}
	if _, err := m.rs.Create("r", Settings{Wait: true, Program: names[0]}); err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		m.addLive(name, true)
	}
	m.sub = subscribe(t, m.rs, "r")
	m.wire = realViewer(t, m.sub)
	return m
}

// addLive adds a camera and sends its first keyframe.
func (m *mixer) addLive(name string, responsive bool) *camera {
	m.t.Helper()
	c := m.add(name, vp8)
	c.responsive, c.keys = responsive, 1
	c.sendFrame()
	return c
}

// add adds a camera that has sent nothing yet.
func (m *mixer) add(name string, codec webrtc.RTPCodecCapability) *camera {
	m.t.Helper()
	n := uint32(len(m.all))
	c := &camera{name: name, seq: uint16(7000 * n), ticks: 1e9 * n, ticksA: 5e8 * n}
	c.publisher = publishCodec(m.t, m.rs, "r", name, codec, ClaimConfig{Session: "s-" + name, Identity: name, Video: true})
	c.audioSrc = newSource(m.t)
	var err error
	c.audioTrack, err = c.AddTrack(TrackConfig{Kind: "audio", Codec: opus, SSRC: 8}, c.audioSrc)
	if err != nil {
		m.t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		m.t.Fatal(err)
	}
	m.all = append(m.all, c)
	return c
}

// sendFrame sends the next video frame, in two packets, and one audio packet.
func (c *camera) sendFrame() {
	key := c.keys > 0
	if requests := plis(c.src); c.responsive && requests > c.answered {
		key, c.answered = true, requests
	}
	first := vp8Delta
	if key {
		first = vp8Key
		c.keys = 0
	}
	for i, head := range [][]byte{first, {0x00, 0x00}} {
		c.seq++
		b := datagram(c.seq, c.ticks, append(bytes.Clone(head), c.name...))
		if i == 1 {
			b[1] |= 0x80
		}
		c.src.write(b)
	}
	c.seqA++
	c.audioSrc.write(datagram(c.seqA, c.ticksA, []byte(c.name)))
	if now := time.Now(); c.encodeDelay > 0 {
		ntp := uint64(now.UnixMilli()) << 32 / 1000
		c.track.SenderReport(ntp, c.ticks+uint32(c.encodeDelay.Milliseconds()*90), now)
		c.audioTrack.SenderReport(ntp, c.ticksA+uint32(c.encodeDelay.Milliseconds()*48), now)
	}
	c.ticks, c.ticksA = c.ticks+3600, c.ticksA+1920
	synctest.Wait()
}

func (m *mixer) run(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		for _, c := range m.all { // stagger the cameras
			time.Sleep(40 * time.Millisecond / time.Duration(len(m.all)))
			c.sendFrame()
		}
	}
	time.Sleep(2 * time.Millisecond) // let queued frames be sent
	synctest.Wait()
}

func (m *mixer) program(name string) {
	m.t.Helper()
	if _, err := m.rs.Update("r", Settings{Wait: true, Program: name}); err != nil {
		m.t.Fatal(err)
	}
}

// origin returns the name of the camera that sent p, and whether p starts a keyframe.
func origin(p *rtp.Packet) (name string, key bool) {
	if p.SSRC == 1 {
		return string(p.Payload), false
	}
	head := map[bool]int{true: 2, false: 3}[p.Payload[0] == 0]
	return string(p.Payload[head:]), bytes.HasPrefix(p.Payload, vp8Key)
}

// check verifies that the viewer's sequence numbers have no gaps, that timestamps
// neither decrease nor jump, and that video starts with a keyframe after each switch.
// It returns the sequence of cameras received.
func (m *mixer) check() (shown []string) {
	m.t.Helper()
	last, videoCamera := map[uint32]*rtp.Packet{}, ""
	for i, p := range m.wire.packets() {
		name, key := origin(p)
		if before := last[p.SSRC]; before != nil {
			if p.SequenceNumber != before.SequenceNumber+1 {
				m.t.Errorf("packet %d: number %d after %d", i, p.SequenceNumber, before.SequenceNumber)
			}
			// Allow one frame at 25 fps plus the wait for audio at a switch.
			limit := map[uint32]int32{1: 2 * 1920, 2: 2 * 3600}[p.SSRC]
			if step := int32(p.Timestamp - before.Timestamp); step < 0 || step > limit {
				m.t.Errorf("packet %d of %s: the timestamp steps by %d", i, name, step)
			}
		}
		last[p.SSRC] = p
		if p.SSRC == 2 && name != videoCamera {
			if !key {
				m.t.Errorf("packet %d: %s does not begin with a keyframe", i, name)
			}
			videoCamera = name
		}
		if len(shown) == 0 || shown[len(shown)-1] != name {
			shown = append(shown, name)
		}
	}
	return shown
}

// checkGap verifies that both streams resume after a pause with consecutive sequence
// numbers and with timestamps that reflect its duration.
func (m *mixer) checkGap(at int, atLeast, atMost time.Duration) {
	m.t.Helper()
	packets := m.wire.packets()
	for ssrc, rate := range map[uint32]time.Duration{1: 48000, 2: 90000} {
		inStream := func(p *rtp.Packet) bool { return p.SSRC == ssrc }
		next := at + slices.IndexFunc(packets[at:], inStream)
		before := at - 1
		for !inStream(packets[before]) {
			before--
		}
		if got, want := packets[next].SequenceNumber, packets[before].SequenceNumber+1; got != want {
			m.t.Errorf("stream %d resumes at number %d, want %d", ssrc, got, want)
		}
		gap := time.Duration(packets[next].Timestamp-packets[before].Timestamp) * time.Second / rate
		if gap < atLeast || gap > atMost {
			m.t.Errorf("stream %d: got a timestamp gap of %v, want %v to %v", ssrc, gap, atLeast, atMost)
		}
	}
}

func withMixer(t *testing.T, f func(m *mixer), names ...string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { f(newMixer(t, names...)) })
}
