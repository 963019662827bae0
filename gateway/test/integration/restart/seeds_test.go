//go:build e2e

package restart_test

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

var seeds = flag.String("seeds", "0-3", "the seeds of TestRandomKills")

// feedbackTap is an encoder's socket, which fails the test if it gets an SRTCP index twice.
type feedbackTap struct {
	net.PacketConn
	t *testing.T

	mu   sync.Mutex // guards the fields below
	seen map[[2]uint32]bool
}

func (c *feedbackTap) ReadFrom(b []byte) (int, net.Addr, error) {
	n, from, err := c.PacketConn.ReadFrom(b)
	if err != nil || !mux.IsRTCP(b[:n]) {
		return n, from, err
	}
	// With GCM, the index is the last word. Pion counts for each SSRC, and a resumed session for all.
	const firstResumed = 1 << 30
	key := [2]uint32{binary.BigEndian.Uint32(b[4:]), binary.BigEndian.Uint32(b[n-4:]) &^ (1 << 31)}
	if key[1] >= firstResumed {
		key[0] = 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen[key] {
		c.t.Errorf("got the SRTCP index %d twice", key[1])
	}
	c.seen[key] = true
	return n, from, err
}

func (c *feedbackTap) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.seen)
}

func startTappedOBS(t *testing.T, room string, frames func(int) []byte) (*gatewaytest.OBS, *feedbackTap) {
	t.Helper()
	socket, err := sim.ClientEnv(t).ListenUDP("udp", netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	tap := &feedbackTap{PacketConn: socket, t: t, seen: map[[2]uint32]bool{}}
	udpMux := ice.NewUDPMuxDefault(ice.UDPMuxParams{UDPConn: tap})
	t.Cleanup(func() { _ = udpMux.Close() })
	return startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/" + room, Video: frames, Settings: func(s *webrtc.SettingEngine) {
		*s = sim.Settings(t)
		s.SetICEUDPMux(udpMux)
	}}), tap
}

func TestRandomKills(t *testing.T) {
	t.Parallel()
	for _, seed := range sim.ParseSeeds(t, *seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			sim.Run(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				upTo := func(limits ...time.Duration) time.Duration {
					return time.Duration(random.Int64N(int64(limits[random.IntN(len(limits))])))
				}
				m := startMachine(t)
				obs, tap := startTappedOBS(t, "show", video(t))
				m.awaitLive("show")
				for range 4 {
					before := tap.count()
					// The processes before the last end while they start or resume.
					for range 1 + random.IntN(3) {
						[]func(){m.kill, m.kill, m.stop}[random.IntN(3)]()
						time.Sleep(upTo(time.Millisecond, 7*time.Second))
						m.boot()
						time.Sleep(upTo(1, 30*time.Millisecond, 3*time.Second))
					}
					m.wantPicture("show")
					gatewaytest.Eventually(t, "the encoder gets feedback", func() bool { return tap.count() > before })
					time.Sleep(upTo(5 * time.Second))
				}
				if report := obs.Report(); report.Sessions != 1 {
					t.Errorf("got %+v, want one session", report)
				}
				m.wantStory("show", "publication.", "started")
			})
		})
	}
}

// The encoder sends more than 65,536 packets while the node is down.
func TestResumeAcrossRollover(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		m := startMachine(t)
		obs := startOBS(t, gatewaytest.OBSOptions{URL: baseURL + "/whip/show"})
		m.awaitLive("show")
		m.kill()
		const slice = "\x00\x00\x01\x41\x9a\x01"
		obs.WriteVideo(bytes.Repeat([]byte(slice), 70_000))
		m.boot()
		m.wantPicture("show")
	})
}

func TestManyPublishersResume(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		count := testwait.Size(20, 500)
		m := startMachine(t)
		for i := range count {
			startOBS(t, gatewaytest.OBSOptions{URL: fmt.Sprint(baseURL, "/whip/r", i), Video: func(n int) []byte {
				if n%10 != 0 {
					return nil
				}
				return []byte("\x00\x00\x01\x65\x88\x01")
			}})
		}
		m.awaitLive(fmt.Sprint("r", count-1))
		m.restart((*machine).kill, time.Second)
		time.Sleep(time.Second)
		for i := range count {
			if !m.IsLive(fmt.Sprint("r", i)) {
				t.Errorf("room %d of %d is not live", i, count)
			}
		}
	})
}
