//go:build e2e && long && bench && linux

package relay_test

import (
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/node/relay"
	"github.com/sluicemedia/sluice/internal/media/packet"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
	"github.com/sluicemedia/sluice/whep"
)

// These tests reproduce the measurements behind the choice of relay protocol.

const (
	frameInterval    = time.Second / 30
	framePackets     = 9 // of 1150 bytes each: 2.5 Mbit/s
	keyframeInterval = 60
)

// camera is a publisher whose packets carry their send time.
type camera struct {
	tick  *time.Ticker
	ended chan struct{}
	n     int
}

func (c *camera) Read(b []byte) (int, error) {
	if c.n%framePackets == 0 {
		select {
		case <-c.tick.C:
		case <-c.ended:
			return 0, io.EOF
		}
	}
	frame, part := c.n/framePackets, c.n%framePackets
	clear(b[:1162])
	b[0], b[1] = 0x80, 96
	if part == framePackets-1 {
		b[1] |= 0x80
	}
	binary.BigEndian.PutUint16(b[2:], uint16(c.n))
	binary.BigEndian.PutUint32(b[4:], uint32(frame*3000))
	payload := b[12:1162]
	switch {
	case part > 0:
	case frame%keyframeInterval == 0:
		copy(payload, []byte{0x10, 0x00, 0, 0, 0x9d, 0x01, 0x2a, 0x40, 0x01, 0xb4, 0x00})
	default:
		copy(payload, []byte{0x10, 0x01})
	}
	binary.BigEndian.PutUint64(payload[20:], uint64(time.Now().UnixNano()))
	c.n++
	return 1162, nil
}

func (*camera) WriteRTCP([]rtcp.Packet) error { return nil }

func publishCamera(t *testing.T, rooms *sfu.Rooms) {
	t.Helper()
	claim, err := rooms.Publish("demo", "", sfu.ClaimConfig{Session: "s"})
	if err != nil {
		t.Fatal(err)
	}
	c := &camera{tick: time.NewTicker(frameInterval), ended: make(chan struct{})}
	t.Cleanup(func() { close(c.ended); claim.Close(); c.tick.Stop() })
	codec := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000}
	if _, err := claim.AddTrack(sfu.TrackConfig{Kind: "video", SSRC: 7, Codec: codec}, c); err != nil {
		t.Fatal(err)
	}
	if err := claim.Start(); err != nil {
		t.Fatal(err)
	}
}

// latencyMeter measures the startup time and the delay of received packets.
type latencyMeter struct {
	mu         sync.Mutex
	start      time.Time
	firstFrame time.Duration // until the first frame was complete
	live       time.Duration // until the backlog was caught up
	delays     []time.Duration
}

func (c *latencyMeter) packet(payload []byte, last bool) {
	if len(payload) < 28 {
		return
	}
	now := time.Now()
	delay := time.Duration(now.UnixNano() - int64(binary.BigEndian.Uint64(payload[20:])))
	c.mu.Lock()
	defer c.mu.Unlock()
	if last && c.firstFrame == 0 {
		c.firstFrame = now.Sub(c.start)
	}
	if c.live == 0 && delay < 200*time.Millisecond {
		c.live = now.Sub(c.start)
	}
	if c.live > 0 && now.Sub(c.start) > time.Second {
		c.delays = append(c.delays, delay)
	}
}

func (c *latencyMeter) report(t *testing.T, what string, cpu time.Duration) {
	t.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.delays) == 0 {
		t.Fatalf("%s: no packets arrived", what)
	}
	slices.Sort(c.delays)
	at := func(share float64) time.Duration {
		return c.delays[int(share*float64(len(c.delays)-1))].Round(10 * time.Microsecond)
	}
	t.Logf("%-22s first frame %6.1f ms, live after %6.1f ms, delay p50 %v p99 %v max %v, %d packets, CPU %.2f %%", what,
		c.firstFrame.Seconds()*1e3, c.live.Seconds()*1e3, at(0.5), at(0.99), at(1), len(c.delays), 100*cpu.Seconds()/measured.Seconds())
}

const measured = 5 * time.Second

func cpuTime(t *testing.T) time.Duration {
	t.Helper()
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		t.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// Bind implements sfu.Output.
func (c *latencyMeter) Bind(_ packet.Source, _ packet.Format, backlog []*packet.Packet) {
	for _, p := range backlog {
		c.Write(p)
	}
}

func (c *latencyMeter) Join(s packet.Source, f packet.Format, b []*packet.Packet) { c.Bind(s, f, b) }

func (c *latencyMeter) Write(p *packet.Packet) { c.packet(p.Payload, p.Marker) }
func (c *latencyMeter) Hold()                  {}
func (c *latencyMeter) Unbind(packet.Source)   {}

// relayed pulls the room over the given listener and dialer, and logs the measurements.
func relayed(t *testing.T, from *sfu.Rooms, what string, port net.Listener, dial func(context.Context) (net.Conn, error)) {
	t.Helper()
	log := slog.New(slog.DiscardHandler)
	var served sync.WaitGroup
	defer served.Wait()
	serve := func(r *relay.Relay, port net.Listener) {
		served.Go(func() {
			for {
				conn, err := port.Accept()
				if err != nil {
					return
				}
				served.Go(func() { _ = r.Serve(t.Context(), conn, "next") })
			}
		})
	}
	source := relay.New(relay.Config{Rooms: from, Node: "n0", Log: log})
	defer func() { _ = port.Close(); _ = source.Close() }()
	serve(source, port)
	c := &latencyMeter{start: time.Now()}
	rooms := sfu.NewRooms(sfu.DefaultConfig(), log)
	defer rooms.Close()
	here := relay.New(relay.Config{Rooms: rooms, Node: "next", Log: log})
	defer func() { _ = here.Close() }()
	pull := here.Pull("demo", func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) }, "n0")
	if err := pull.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	f, err := rooms.Follow("demo")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	defer f.Offers()[0].Tracks[0].Feed(c, 0)()
	before := cpuTime(t)
	time.Sleep(measured)
	c.report(t, what, cpuTime(t)-before)
	if n := source.Stats().Dropped; n > 0 {
		t.Logf("%d packets dropped", n)
	}
}

func loopback(t *testing.T) (net.Listener, func(context.Context) (net.Conn, error)) {
	t.Helper()
	port, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return port, func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", port.Addr().String())
	}
}

func TestE2ERelayAgainstWHEPFigures(t *testing.T) {
	log := slog.New(slog.DiscardHandler)
	rooms := sfu.NewRooms(sfu.DefaultConfig(), log)
	defer rooms.Close()
	publishCamera(t, rooms)
	time.Sleep(3500 * time.Millisecond) // so the last keyframe is 1.5 s old
	before := cpuTime(t)
	time.Sleep(measured)
	t.Logf("%-22s CPU %.2f %%", "the publisher alone", 100*(cpuTime(t)-before).Seconds()/measured.Seconds())
	t.Run("whep", func(t *testing.T) { pulledByWHEP(t, rooms) })
	t.Run("relay", func(t *testing.T) {
		port, dial := loopback(t)
		relayed(t, rooms, "relay", port, dial)
	})
}

func pulledByWHEP(t *testing.T, rooms *sfu.Rooms) {
	t.Helper()
	routes := http.NewServeMux()
	server := httptest.NewServer(routes)
	defer server.Close()
	table, err := session.NewTable(session.Config{Node: "n1", URL: server.URL, Media: netip.MustParseAddrPort("127.0.0.1:0")}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = table.Close() }()
	end := &whep.Endpoint{Rooms: rooms, Sessions: table}
	routes.HandleFunc("POST /whep", func(w http.ResponseWriter, r *http.Request) {
		if err := end.Post(w, r, session.Labels{Room: "demo"}); err != nil {
			t.Error(err)
		}
	})
	routes.HandleFunc("PATCH /s/{id}", func(w http.ResponseWriter, r *http.Request) { _ = table.Patch(w, r, r.PathValue("id")) })
	routes.HandleFunc("DELETE /s/{id}", func(w http.ResponseWriter, r *http.Request) { _ = table.Delete(w, r, r.PathValue("id")) })
	var media webrtc.MediaEngine
	if err := media.RegisterDefaultCodecs(); err != nil {
		t.Fatal(err)
	}
	var set webrtc.SettingEngine
	set.SetIncludeLoopbackCandidate(true)
	set.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	set.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	set.SetIPFilter(net.IP.IsLoopback)
	c := &latencyMeter{start: time.Now()}
	pc, err := webrtc.NewAPI(webrtc.WithMediaEngine(&media), webrtc.WithSettingEngine(set)).NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = pc.GracefulClose() }()
	if _, err := pc.AddTransceiverFromKind(webrtc.RTPCodecTypeVideo, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly}); err != nil {
		t.Fatal(err)
	}
	pc.OnTrack(func(track *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
		for {
			p, _, err := track.ReadRTP()
			if err != nil {
				return
			}
			c.packet(p.Payload, p.Marker)
		}
	})
	client := whep.Client{URL: server.URL + "/whep", HTTP: server.Client()}
	s, err := client.Play(t.Context(), pc)
	if err != nil {
		t.Fatal(err)
	}
	before := cpuTime(t)
	time.Sleep(measured)
	c.report(t, "WHEP with pion", cpuTime(t)-before)
	if err := s.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

// TestE2ERelayWithLossFigures measures a link with 20 ms of delay each way and up to 5 % loss.
func TestE2ERelayWithLossFigures(t *testing.T) {
	lab := gatewaytest.NewLab(t)
	a, b := lab.Namespace("source"), lab.Namespace("edge")
	link := lab.Link(a, netip.MustParsePrefix("10.77.0.1/24"), b, netip.MustParsePrefix("10.77.0.2/24"), 1, nil, nil)
	rooms := sfu.NewRooms(sfu.DefaultConfig(), slog.New(slog.DiscardHandler))
	defer rooms.Close()
	publishCamera(t, rooms)
	time.Sleep(3500 * time.Millisecond)
	for _, loss := range []float64{0, 0.01, 0.05} {
		link.Set(gatewaytest.Impairment{Delay: 20 * time.Millisecond, Loss: loss})
		var port net.Listener
		err := a.Do(func() (err error) {
			port, err = net.Listen("tcp", "10.77.0.1:0")
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		relayed(t, rooms, "relay, 20 ms, loss "+[]string{"0", "1 %", "5 %"}[slices.Index([]float64{0, 0.01, 0.05}, loss)], port, func(ctx context.Context) (net.Conn, error) {
			return b.Dial(ctx, "tcp", port.Addr().String())
		})
	}
}
