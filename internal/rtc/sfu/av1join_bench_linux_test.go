package sfu

import (
	"bytes"
	"net"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/pion/rtp/codecs"
	"github.com/pion/srtp/v3"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/egress"
)

// av1Room is an AV1 track whose viewers are sent to a socket that nobody reads.
type av1Room struct {
	*stream
	picture [][]byte
	cpu     time.Duration
}

func newAV1Room(b *testing.B, viewers int, picture [][]byte) *av1Room {
	b.Helper()
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { conn.Close() })
	plane := egress.NewPlane(nopLog(), conn)
	b.Cleanup(func() { _ = plane.Close() })
	_, claim := newDirectTrack(b)
	b.Cleanup(claim.Close)
	track, err := newTrack(claim, TrackConfig{Kind: "video", Codec: webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeAV1, ClockRate: 90000}}, nil)
	if err != nil {
		b.Fatal(err)
	}
	key, salt := bytes.Repeat([]byte{1}, 16), bytes.Repeat([]byte{2}, 12)
	keys := egress.Keys{Profile: srtp.ProtectionProfileAeadAes128Gcm, LocalKey: key, LocalSalt: salt, RemoteKey: key, RemoteSalt: salt}
	for range viewers {
		v := plane.NewViewer(egress.ViewerConfig{CNAME: "c", Streams: []egress.StreamConfig{{Kind: "video", MID: "0", SSRC: 2}}})
		if err := v.Start(keys, conn.LocalAddr().(*net.UDPAddr).AddrPort()); err != nil {
			b.Fatal(err)
		}
		track.attach(v.Stream("video"), packet.Format{PayloadType: 96, ClockRate: 90000}, nil, false)
	}
	r := &av1Room{stream: &stream{Track: track}, picture: picture}
	s := av1Syntax()
	r.frame(0, s.aggregate(s.withHeaders(s.key)...)...)
	return r
}

// send forwards one picture, and adds the process's CPU time until the next one is due.
func (r *av1Room) send(n uint32) {
	used := func() time.Duration {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // the arguments are valid
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	before := used()
	r.frame(n*3000, r.picture...)
	time.Sleep(time.Second / 60)
	r.cpu += used() - before
}

// BenchmarkAV1Repair compares the CPU time of 200 viewers at 2.4 Mbit/s: with a packet started for each
// OBU, and with the same OBUs in full packets, which need no repair and have no padding.
func BenchmarkAV1Repair(b *testing.B) {
	const viewers, mtu = 200, 1200
	obu := func(kind byte, size int) []byte {
		payload := bytes.Repeat([]byte{0x30}, size)
		return slices.Concat([]byte{kind<<3 | 2}, []byte{byte(size) | 0x80, byte(size >> 7)}, payload)
	}
	for name, obus := range map[string][][]byte{
		"padding":     {obu(6, 10000), obu(15, 2000)},
		"metadata":    {obu(5, 30), obu(6, 10000)},
		"hidden":      {obu(6, 7000), obu(6, 3000)},
		"tile groups": {obu(3, 30), obu(4, 2600), obu(4, 2500), obu(4, 2450), obu(4, 2450)},
	} {
		b.Run(name, func(b *testing.B) {
			var divided [][]byte
			for _, o := range obus {
				divided = append(divided, new(codecs.AV1Payloader).Payload(mtu, o)...)
			}
			unpadded := slices.Concat(withoutPadding(obus)...)
			repaired, plain := newAV1Room(b, viewers, divided), newAV1Room(b, viewers, new(codecs.AV1Payloader).Payload(mtu, unpadded))
			n := uint32(0)
			for b.Loop() {
				n++
				repaired.send(n)
				plain.send(n)
			}
			b.ReportMetric(float64(repaired.cpu)/float64(plain.cpu), "repaired/plain")
			b.ReportMetric(float64(len(repaired.picture))/float64(len(plain.picture)), "packets/plain")
		})
	}
}
