package gatewaytest

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/whipclient"
	"github.com/sluicemedia/sluice/whep"
	"github.com/sluicemedia/sluice/whip"
)

// Far runs a pion publisher, a viewer or both in a namespace. It uses a separate
// process, because pion opens TCP sockets on arbitrary threads.
type Far struct {
	*Process

	t        testing.TB
	commands *os.File
	reports  chan FarReport
}

// FarOptions configures StartFar.
type FarOptions struct {
	URL, Room string // of the node
	Publishes bool
	Plays     bool
	Relay     bool // send media only through TURN
	Size      int  // bytes of VP8 per packet; 0 means 1000
}

// FarReport is the result of the clients' start or of an ICE restart.
type FarReport struct {
	Error string `json:",omitempty"`
	// Published is how long it took until the node received the publisher's media, and
	// Played until the viewer received media. After a restart only Played is set: the
	// time until the viewer received a frame sent after the restart.
	Published, Played time.Duration
	Sessions          []string // URLs
	Pairs             []string // selected candidate pair of each session
}

const (
	farVariable = "SLUICE_FAR"
	farPrefix   = "far: "
)

// StartFar starts the clients. The test binary must have a test named TestFar that
// calls RunFar. roots is a PEM file of trusted certificates, or "" for the system's.
func StartFar(t testing.TB, n *Namespace, o FarOptions, roots string) *Far {
	t.Helper()
	text, err := json.Marshal(o)
	if err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	in, commands, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	cmd := n.Command(context.WithoutCancel(t.Context()), self, "-test.run=^TestFar$", "-test.timeout=5m")
	cmd.Env = append(os.Environ(), farVariable+"="+string(text))
	if roots != "" {
		cmd.Env = append(cmd.Env, "SSL_CERT_FILE="+roots)
	}
	cmd.Stdin = in
	f := &Far{t: t, commands: commands, reports: make(chan FarReport, 16)}
	t.Cleanup(func() { commands.Close() })
	f.Process = StartProcess(t, "far", cmd, func(line string) bool {
		text, isReport := strings.CutPrefix(line, farPrefix)
		if isReport {
			var r FarReport
			if err := json.Unmarshal([]byte(text), &r); err != nil {
				r.Error = err.Error()
			}
			f.reports <- r
		}
		return !isReport
	})
	return f
}

// Report waits for the next report.
func (f *Far) Report(limit time.Duration) FarReport {
	f.t.Helper()
	select {
	case r := <-f.reports:
		if r.Error != "" {
			f.t.Fatalf("far client: %s", r.Error)
		}
		return r
	case <-f.Done():
		f.t.Fatalf("the far client exited: %v", f.Err())
	case <-time.After(limit):
		f.t.Fatalf("the far client sent no report within %v", limit)
	}
	return FarReport{}
}

// Restart makes the clients restart ICE by PATCH. A report follows.
func (f *Far) Restart() {
	f.t.Helper()
	if _, err := io.WriteString(f.commands, "restart\n"); err != nil {
		f.t.Fatal(err)
	}
}

// RunFar runs the clients in the process that StartFar started, until its standard
// input is closed. In any other process it does nothing.
func RunFar(t testing.TB) {
	t.Helper()
	text := os.Getenv(farVariable)
	if text == "" {
		return
	}
	var c farClient
	writeReport := func(r FarReport, err error) {
		if err != nil {
			r.Error = err.Error()
		}
		line, err := json.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := fmt.Fprintf(os.Stdout, "%s%s\n", farPrefix, line); err != nil {
			t.Fatal(err)
		}
	}
	if err := json.Unmarshal([]byte(text), &c.o); err != nil {
		writeReport(FarReport{}, err)
		return
	}
	defer c.close()
	writeReport(c.start(t))
	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		writeReport(c.restart(t.Context()))
	}
}

// farClient is the state of the clients in the child process.
type farClient struct {
	o       FarOptions
	sending context.CancelFunc
	work    sync.WaitGroup

	peers    []*webrtc.PeerConnection
	sessions []*whipclient.ClientSession

	framesSent atomic.Int64
	seen       chan int // holds the number of the newest frame received
}

const farTimeout = 30 * time.Second

func (c *farClient) start(t testing.TB) (r FarReport, err error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), farTimeout)
	defer cancel()
	began := time.Now()
	if c.o.Publishes {
		if err := c.publish(ctx, t); err != nil {
			return r, err
		}
		r.Published = time.Since(began)
		began = time.Now()
	}
	if c.o.Plays {
		if err := c.play(ctx, t); err != nil {
			return r, err
		}
	}
	return c.wait(ctx, r, began, 0)
}

func (c *farClient) publish(ctx context.Context, t testing.TB) error {
	t.Helper()
	pc, err := c.connection(t)
	if err != nil {
		return err
	}
	track, err := webrtc.NewTrackLocalStaticRTP(farCodec().Parameters.RTPCodecCapability, "video", "far")
	if err != nil {
		return err
	}
	sender, err := pc.AddTrack(track)
	if err != nil {
		return err
	}
	c.work.Go(func() { drain(sender.Read) })
	s, err := (&whip.Client{URL: c.o.URL + "/whip/" + c.o.Room}).Publish(ctx, pc)
	if err != nil {
		return fmt.Errorf("publish: %w", err)
	}
	c.sessions = append(c.sessions, s)
	sending, stop := context.WithCancel(context.WithoutCancel(ctx))
	c.sending = stop
	c.work.Go(func() { c.send(sending, track) })
	return hasTracks(ctx, s.Location())
}

func (c *farClient) play(ctx context.Context, t testing.TB) error {
	t.Helper()
	pc, err := c.connection(t)
	if err != nil {
		return err
	}
	c.seen = make(chan int, 1)
	pc.OnTrack(func(track *webrtc.TrackRemote, receiver *webrtc.RTPReceiver) {
		c.work.Go(func() { drain(receiver.Read) })
		c.work.Go(func() { c.watch(track) })
	})
	if err := addReceiver(pc, webrtc.RTPCodecTypeVideo); err != nil {
		return err
	}
	s, err := (&whep.Client{URL: c.o.URL + "/whep/" + c.o.Room}).Play(ctx, pc)
	if err != nil {
		return fmt.Errorf("play: %w", err)
	}
	c.sessions = append(c.sessions, s)
	return nil
}

// restart restarts ICE on all sessions concurrently.
func (c *farClient) restart(ctx context.Context) (r FarReport, err error) {
	ctx, cancel := context.WithTimeout(ctx, farTimeout)
	defer cancel()
	began, next := time.Now(), int(c.framesSent.Load())
	restarted := make(chan error, len(c.sessions))
	for _, s := range c.sessions {
		go func() { restarted <- s.Restart(ctx) }() // waited for below
	}
	for range c.sessions {
		err = errors.Join(err, <-restarted)
	}
	if err != nil {
		return r, fmt.Errorf("restart: %w", err)
	}
	return c.wait(ctx, r, began, next)
}

// wait waits for 25 frames numbered next or higher, because a single one could be
// chance.
func (c *farClient) wait(ctx context.Context, r FarReport, began time.Time, next int) (FarReport, error) {
	for more := 25; more > 0 && c.o.Plays; {
		select {
		case n := <-c.seen:
			if n < next {
				continue
			}
			if r.Played == 0 {
				r.Played = time.Since(began)
			}
			next = n + 1
			more--
		case <-ctx.Done():
			return r, fmt.Errorf("%d frames are missing; after %v the clients are %v", more, r.Played, c.states())
		}
	}
	for i, pc := range c.peers {
		r.Sessions = append(r.Sessions, c.sessions[i].Location())
		pair, err := pc.SCTP().Transport().ICETransport().GetSelectedCandidatePair()
		if err != nil || pair == nil {
			return r, fmt.Errorf("no pair of candidates is selected: %w", err)
		}
		r.Pairs = append(r.Pairs, fmt.Sprintf("%s %s to %s:%d", pair.Local.Typ, pair.Local.Protocol, pair.Remote.Address, pair.Remote.Port))
	}
	return r, nil
}

func (c *farClient) states() (all []string) {
	for _, pc := range c.peers {
		all = append(all, pc.ConnectionState().String())
	}
	return all
}

func farCodec() Codec {
	i := slices.IndexFunc(Codecs(), func(c Codec) bool { return c.Name == "VP8" })
	return Codecs()[i]
}

// connection returns a peer connection that may use all network types.
func (c *farClient) connection(t testing.TB) (*webrtc.PeerConnection, error) {
	t.Helper()
	api := newAPI(t, []Codec{farCodec()}, func(s *webrtc.SettingEngine) {
		s.SetIncludeLoopbackCandidate(false)
		s.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4, webrtc.NetworkTypeUDP6, webrtc.NetworkTypeTCP4, webrtc.NetworkTypeTCP6})
		if c.o.Relay {
			s.SetRelayAcceptanceMinWait(0) // there is no better candidate to wait for
			s.DisableActiveTCP(true)       // pion uses it regardless of the policy
		}
	})
	config := webrtc.Configuration{}
	if c.o.Relay {
		config.ICETransportPolicy = webrtc.ICETransportPolicyRelay
	}
	pc, err := api.NewPeerConnection(config)
	if err == nil {
		c.peers = append(c.peers, pc)
	}
	return pc, err
}

// send sends single-packet frames. Those sent before the connection is up are lost.
func (c *farClient) send(ctx context.Context, track *webrtc.TrackLocalStaticRTP) {
	length := farCodec().FrameLength
	tick := time.NewTicker(length)
	defer tick.Stop()
	for {
		n := int(c.framesSent.Load())
		_ = track.WriteRTP(&rtp.Packet{ // the viewer detects missing frames
			Version: 2, Marker: true, SequenceNumber: uint16(n), Timestamp: uint32(n) * uint32(90000*length/time.Second),
			Payload: farPayload(n, cmp.Or(c.o.Size, 1000)),
		})
		c.framesSent.Add(1)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// farPayload returns a complete VP8 frame (RFC 7741) that ends in its number.
func farPayload(n, size int) []byte {
	b := filler(n, size)
	copy(b, vp8Frame(n, n%15 == 0)[:10])
	return append([]byte{0x10}, b...)
}

// watch publishes the number of the newest complete frame on c.seen.
func (c *farClient) watch(track *webrtc.TrackRemote) {
	for {
		p, _, err := track.ReadRTP()
		if err != nil {
			return
		}
		if !p.Marker || len(p.Payload) < frameNumberLen {
			continue
		}
		select {
		case <-c.seen:
		default:
		}
		c.seen <- FrameNumber(p.Payload)
	}
}

// hasTracks waits until the node receives media from a session.
func hasTracks(ctx context.Context, session string) error {
	for {
		status, err := statusOf(ctx, session)
		if err != nil {
			return err
		}
		if len(status.Tracks) > 0 {
			return nil
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("the node gets no media from the publisher, whose state is %s", status.State)
		}
	}
}

type sessionStatus struct {
	State  string
	Tracks []struct{}
}

func statusOf(ctx context.Context, session string) (s sessionStatus, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, session+"/status", http.NoBody)
	if err != nil {
		return s, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return s, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return s, fmt.Errorf("%s/status: %s", session, response.Status)
	}
	return s, json.NewDecoder(response.Body).Decode(&s)
}

func (c *farClient) close() {
	if c.sending != nil {
		c.sending()
	}
	for _, pc := range c.peers {
		_ = pc.Close() // the process is exiting
	}
	c.work.Wait()
}
