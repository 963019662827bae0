package sfu

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestH265BFrames(t *testing.T) {
	const p, b, lost = "010", "1", -1
	s := h265Syntax()
	for _, tt := range []struct {
		name, sliceType string
		orders          []int // 0 is an IDR picture
		want            Trouble
	}{
		{"B-frames", b, []int{0, 4, 2, 1, 3}, BFrames},
		{"P-frames", p, []int{0, 1, 2, 3, 0, 1, 2}, ""},
		{"low-delay B slices", b, []int{0, 1, 2, 3, 4, 0, 1, 2, 3}, ""},
		{"the order count wraps", b, []int{0, 100, 200, 257, 258, 259}, ""},
		{"an IDR picture is lost", b, []int{0, 50, lost, 1, 2, 3}, ""},
	} {
		for _, pack := range []func(...[]byte) [][]byte{s.single, s.aggregate, s.fragmented} {
			synctest.Test(t, func(t *testing.T) {
				in := newStream(t, s.codec)
				for n, order := range tt.orders {
					switch order {
					case lost:
						in.seq++
					case 0:
						in.frame(uint32(n), pack(s.withHeaders(s.key)...)...)
					default:
						in.frame(uint32(n), pack(s.sei, append(h265Slice(tt.sliceType, order), 1, 1))...)
					}
				}
				wantTrouble(t, tt.name, in.claim.Diagnose(time.Now()), tt.want)
			})
		}
	}
}

// Unlike H264, H265 with B-frames still reaches viewers.
func TestH265BFramesAreForwarded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := h265Syntax()
		in := newStream(t, s.codec)
		in.frame(0, s.aggregate(s.withHeaders(s.key)...)...)
		v, sub := &viewer{}, subscribe(t, in.rooms(), "r")
		sub.start([kinds]sink{video: {out: v, format: plays("video/H265")}})
		for n, order := range []int{4, 2, 1, 3, 8, 6, 5, 7} {
			in.frame(uint32(1+n), h265Slice("1", order))
		}
		wantTrouble(t, "viewer", sub.Diagnose(time.Now()), BFrames)
		if got := len(v.packets()); !v.bound() || got != int(in.seq) {
			t.Errorf("got %d packets, bound %t, want all %d", got, v.bound(), in.seq)
		}
		time.Sleep(recurrenceWindow)
		in.frame(9, s.aggregate(s.withHeaders(s.key)...)...)
		wantTrouble(t, "viewer, later", sub.Diagnose(time.Now()), "")
	})
}

func TestAV1HiddenFrames(t *testing.T) {
	s := av1Syntax()
	hidden, existing := []byte{6 << 3, 0x20, 1, 1}, []byte{3 << 3, 0x88}
	// The packet ends inside the shown frame.
	split := [][]byte{slices.Concat([]byte{0x60, 4}, hidden, s.delta[:2]), {0x90, s.delta[2]}}
	for _, tt := range []struct {
		name string
		unit [][]byte
		want Trouble
	}{
		{"a timestamp of its own", s.fragmented(hidden), "hidden-frames"},
		{"and padding", s.single(hidden, s.filler), "hidden-frames"},
		{"a packet for each frame", s.single(hidden, s.delta), ""},
		{"fragments of each frame", s.fragmented(hidden, s.delta), ""},
		{"aggregated", s.aggregate(hidden, s.delta), ""},
		{"packets end inside frames", split, ""},
		{"low delay", s.fragmented(s.delta), ""},
		{"an existing frame is shown", s.single(existing), ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			in := newStream(t, s.codec)
			in.frame(0, s.aggregate(s.withHeaders(s.key)...)...)
			sub := subscribe(t, in.rooms(), "r")
			sub.start([kinds]sink{video: {out: &viewer{}, format: plays("video/AV1")}})
			for n := range uint32(3) {
				in.frame(1+n, tt.unit...)
			}
			wantTrouble(t, tt.name, in.claim.Diagnose(time.Now()), tt.want)
			wantTrouble(t, tt.name+", viewer", sub.Diagnose(time.Now()), tt.want)
			time.Sleep(recurrenceWindow)
			in.frame(9, s.aggregate(s.withHeaders(s.key)...)...)
			wantTrouble(t, tt.name+", later", in.claim.Diagnose(time.Now()), "")
		})
	}
}

// OBS announces Baseline whatever it sends.
func TestUnannouncedProfile(t *testing.T) {
	for profile, want := range map[byte]Trouble{100: "", 110: ProfileDiffers} {
		synctest.Test(t, func(t *testing.T) {
			codec := h264
			codec.SDPFmtpLine = "profile-level-id=42e01f;packetization-mode=1"
			rs := newRooms(t, Config{})
			e, clip := encodeAs(t, rs, codec), readClip(t, "high.h264")
			for _, p := range clip {
				if p.key {
					p.payloads[0][1] = profile // of the SPS
				}
			}
			e.run(3*time.Second, clip, false)
			s := subscribe(t, rs, "r")
			play(s)
			wantTrouble(t, "publisher", e.Diagnose(time.Now()), want)
			wantTrouble(t, "viewer", s.Diagnose(time.Now()), "")
			e.lossInterval = 10
			e.run(12*time.Second, clip, false)
			wantTrouble(t, "publisher on a lossy link", e.Diagnose(time.Now()), PoorLink)
		})
	}
}
