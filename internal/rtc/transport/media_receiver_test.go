package transport

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"

	"github.com/sluicemedia/sluice/internal/base/protect"
)

var srtpProfiles = []srtp.ProtectionProfile{
	srtp.ProtectionProfileAeadAes128Gcm, srtp.ProtectionProfileAeadAes256Gcm, srtp.ProtectionProfileAes128CmHmacSha1_80,
}

// mediaRig is a running mediaReceiver, its publisher and its owner.
type mediaRig struct {
	*mediaReceiver
	t         testing.TB
	sender    *srtp.Context
	decrypter *protect.Decrypter
	twcc      uint16
	onTrack   func(*IncomingTrack) // called after the track's OnPacket has been set
	floods    atomic.Int32

	mu       sync.Mutex
	received []uint16 // sequence numbers given to OnPacket
	twccs    int
	reports  int
}

func newMediaRig(t testing.TB, profile srtp.ProtectionProfile) *mediaRig {
	t.Helper()
	keyLen, keyErr := profile.KeyLen()
	saltLen, saltErr := profile.SaltLen()
	key, salt := make([]byte, keyLen), make([]byte, saltLen)
	sender, senderErr := srtp.CreateContext(key, salt, profile)
	d, err := protect.NewDecrypter(profile, key, salt)
	if err := errors.Join(keyErr, saltErr, senderErr, err); err != nil {
		t.Fatal(err)
	}
	r := &mediaRig{t: t, sender: sender, decrypter: d, onTrack: func(*IncomingTrack) {}}
	in, _ := videoInbound(inboundLayer{})
	in.owner = r
	r.mediaReceiver = newMediaReceiver(in, randomSSRC(), func() { r.floods.Add(1) })
	var running sync.WaitGroup
	running.Go(r.run)
	t.Cleanup(func() { r.close(); running.Wait(); in.close() })
	return r
}

func (r *mediaRig) track(t *IncomingTrack) bool {
	t.OnPacket = func(b []byte, _ time.Time) bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.received = append(r.received, binary.BigEndian.Uint16(b[2:]))
		return true
	}
	r.onTrack(t)
	return true
}

func (r *mediaRig) feedback(packets []rtcp.Packet) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, ok := packets[0].(*rtcp.ReceiverReport); ok {
		r.reports++
	} else {
		r.twccs++
	}
	return nil
}

// encrypt returns a full-sized packet with a transport-wide sequence number.
func (r *mediaRig) encrypt(h rtp.Header, prefix string) []byte {
	r.t.Helper()
	r.twcc++
	if err := h.SetExtension(3, binary.BigEndian.AppendUint16(nil, r.twcc)); err != nil {
		r.t.Fatal(err)
	}
	b, err := r.sender.EncryptRTP(nil, packetOf(r.t, h, prefix+string(make([]byte, 1100))), nil)
	if err != nil {
		r.t.Fatal(err)
	}
	return b
}

func (r *mediaRig) packet(seq uint16) []byte {
	return r.encrypt(rtp.Header{PayloadType: 96, SSRC: 1, SequenceNumber: seq}, "")
}

func (r *mediaRig) send(seq uint16) bool { return r.ReceiveMedia(r.packet(seq), time.Now(), false) }

// connect provides the keys and starts the track with packet 0.
func (r *mediaRig) connect() {
	r.start(r.decrypter)
	r.send(0)
	synctest.Wait()
}

// want checks the packets that have arrived since the last call.
func (r *mediaRig) want(seqs ...uint16) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.received, seqs) {
		r.t.Errorf("got packets %v, want %v", r.received, seqs)
	}
	r.received = r.received[:0]
}

// Media that overtakes the end of the handshake waits for the keys. Later packets are
// handled before ReceiveMedia returns, unless they are forged or replayed.
func TestMediaIsHandledInline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMediaRig(t, srtpProfiles[0])
		r.send(1)
		r.send(2)
		synctest.Wait()
		r.want()
		r.start(r.decrypter)
		synctest.Wait()
		r.want(1, 2)
		forged := r.packet(4)
		forged[20]++
		for _, b := range [][]byte{r.packet(3), r.packet(3), forged, {0x80}, r.packet(4)} {
			r.ReceiveMedia(b, time.Now(), false)
		}
		r.want(3, 4)
	})
}

// Nothing that can block runs on the read loop. While it blocks, packets queue up to a
// limit and stay in order.
func TestMediaDoesNotStallTheReadLoop(t *testing.T) {
	for _, blocking := range []string{"new track", "sender report", "busy read loop"} {
		t.Run(blocking, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newMediaRig(t, srtpProfiles[0])
				release := make(chan struct{})
				var track *IncomingTrack
				r.onTrack = func(in *IncomingTrack) {
					track = in
					if blocking == "new track" {
						<-release
					}
				}
				r.start(r.decrypter)
				synctest.Wait()
				r.send(0)
				synctest.Wait()
				switch blocking {
				case "sender report":
					track.OnSenderReport = func(uint64, uint32, time.Time) { <-release }
					plain, _ := (&rtcp.SenderReport{SSRC: 1}).Marshal()
					b, _ := r.sender.EncryptRTCP(nil, plain, nil)
					r.ReceiveMedia(b, time.Now(), false)
				case "busy read loop":
					record := track.OnPacket
					track.OnPacket = func([]byte, time.Time) bool { <-release; track.OnPacket = record; return true }
					r.ReceiveMedia(r.packet(1), time.Now(), true)
				}
				synctest.Wait()
				want := []uint16{0}
				for seq := uint16(2); r.send(seq); seq++ {
					want = append(want, seq)
				}
				if got, limit := len(want)-1, maxQueuedBytes/len(r.packet(9999)); got != limit {
					t.Errorf("got %d queued packets, want %d", got, limit)
				}
				close(release)
				synctest.Wait()
				r.want(want...)
				r.send(2000)
				r.want(2000) // inline again
			})
		})
	}
}

// Packets that OnPacket declines go to Read, and later ones follow until the reader is done.
func TestTrackKeepsOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMediaRig(t, srtpProfiles[0])
		proceed := make(chan struct{})
		r.onTrack = func(in *IncomingTrack) {
			record := in.OnPacket
			in.OnPacket = func(b []byte, at time.Time) bool { return b[3] != 1 && record(b, at) }
			go func() {
				b := make([]byte, maxPacket)
				for n, err := in.Read(b); err == nil; n, err = in.Read(b) {
					<-proceed
					record(b[:n], time.Now())
				}
			}()
		}
		r.connect()
		r.send(1)
		synctest.Wait() // the buffer is empty, but the reader holds packet 1
		r.send(2)
		r.want(0)
		proceed <- struct{}{}
		proceed <- struct{}{}
		synctest.Wait()
		r.send(3)
		r.want(1, 2, 3)
	})
}

func TestMediaWithTooManySSRCs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newMediaRig(t, srtpProfiles[0])
		r.connect()
		for ssrc := range uint32(65) {
			r.ReceiveMedia(r.encrypt(rtp.Header{PayloadType: 100, SSRC: ssrc + 2}, ""), time.Now(), false)
		}
		if got := r.floods.Load(); got != 2 {
			t.Errorf("got %d calls of tooManySSRCs for 66 streams, want 2", got)
		}
	})
}

// Feedback keeps its intervals while packets arrive, covers the last packet, and then stops.
func TestFeedbackSchedule(t *testing.T) {
	for _, twcc := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			r := newMediaRig(t, srtpProfiles[0])
			wantTWCC, interval := 50, twccInterval
			if !twcc {
				r.in.twccID, wantTWCC, interval = 0, 0, reportInterval
			}
			r.connect()
			for seq := range uint16(500) {
				r.send(seq + 1)
				time.Sleep(10 * time.Millisecond)
				synctest.Wait()
			}
			time.Sleep(interval)
			synctest.Wait()
			if r.twccs < wantTWCC || r.twccs > wantTWCC+1 || r.reports < 5 || r.reports > 6 {
				t.Errorf("got %d feedback packets and %d reports in 5 s, want %d and 5", r.twccs, r.reports, wantTWCC)
			}
			if r.in.twccFeedback() != nil || r.schedule.timer.Stop() {
				t.Error("feedback is still pending after the last packet")
			}
		})
	}
}

// Neither media, a retransmission nor a forged packet allocates.
func TestMediaDoesNotAllocate(t *testing.T) {
	for _, profile := range srtpProfiles {
		synctest.Test(t, func(t *testing.T) {
			r := newMediaRig(t, profile)
			r.received = make([]uint16, 0, 1000)
			r.connect()
			const rounds = 60
			var packets [][]byte
			for seq := range uint16(rounds) {
				forged := slices.Clone(r.packet(seq + 1))
				forged[20]++
				r.twcc--
				packets = append(packets, forged, r.packet(seq+1),
					r.encrypt(rtp.Header{PayloadType: 97, SSRC: 2, SequenceNumber: seq}, "\x00\x00"))
			}
			allocs := testing.AllocsPerRun(rounds-1, func() { // and once to warm up
				for _, b := range packets[:3] {
					r.ReceiveMedia(b, time.Now(), false)
				}
				packets = packets[3:]
			})
			if allocs != 0 || len(r.received) != 1+2*rounds {
				t.Errorf("%v: got %v allocations and %d packets, want 0 and %d", profile, allocs, len(r.received), 1+2*rounds)
			}
		})
	}
}

// BenchmarkMedia measures the path from the mux to a track's OnPacket.
func BenchmarkMedia(b *testing.B) {
	for _, profile := range srtpProfiles {
		b.Run(profile.String(), func(b *testing.B) {
			r := newMediaRig(b, profile)
			r.onTrack = func(in *IncomingTrack) { in.OnPacket = func([]byte, time.Time) bool { return true } }
			r.start(r.decrypter)
			b.ReportAllocs()
			var seq uint16
			var packets [][]byte
			for b.Loop() {
				if len(packets) == 0 {
					b.StopTimer()
					for range 256 {
						seq++
						packets = append(packets, r.packet(seq))
					}
					b.StartTimer()
				}
				r.ReceiveMedia(packets[0], time.Now(), false)
				packets = packets[1:]
			}
		})
	}
}
