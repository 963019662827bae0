package restream

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtmp"
	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/test/memnet"
)

const serverAddress, streamKey = "127.0.0.1:1935", "key"

// received is a frame at the destination.
type received struct {
	bridge.Frame
	tag      string // "black" if it has none
	captured time.Duration
	arrived  time.Time
}

// server is a destination, and the Dialer that reaches it. It serves RTMP on a network in
// memory. For WHIP it is the Writer itself.
type server struct {
	*memnet.Host
	listener    net.Listener
	stall       atomic.Int64 // nanoseconds of the next pause in reading
	requests    chan struct{}
	connections atomic.Int32

	mu     sync.Mutex
	frames []received // of the last connection
}

func newServer(t *testing.T) *server {
	t.Helper()
	s := &server{Host: memnet.New(1).Host("", 0), requests: make(chan struct{})}
	var err error
	s.listener, err = s.Listen(t.Context(), "tcp", serverAddress)
	if err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	t.Cleanup(func() { s.listener.Close(); wg.Wait() })
	wg.Go(func() {
		for c, err := s.listener.Accept(); err == nil; c, err = s.listener.Accept() {
			if e, err := rtmp.Handshake(c); err == nil {
				s.serve(t.Context(), e)
			}
		}
	})
	return s
}

func (s *server) serve(ctx context.Context, e bridge.Encoder) {
	if e.Request().Key != streamKey {
		e.Refuse(http.StatusUnauthorized, "Unauthorized")
		return
	}
	r, err := e.Accept()
	if err != nil {
		return
	}
	defer r.Close()
	s.begin()
	for f, err := r.Read(); err == nil; f, err = r.Read() {
		_ = s.Write(f)
		if d := s.stall.Swap(0); d > 0 && retry.Sleep(ctx, time.Duration(d)) != nil {
			return
		}
	}
}

func (*server) DialTLSContext(context.Context, string, string) (net.Conn, error) {
	return nil, bridge.ErrTLS
}

func (*server) Resolve(context.Context, string) (netip.AddrPort, error) {
	return netip.AddrPort{}, bridge.ErrAddress
}

func (s *server) pushWHIP(context.Context, bridge.Dialer, bridge.Remote, *bridge.Format, *bridge.Format) (bridge.Writer, error) {
	time.Sleep(time.Duration(s.stall.Swap(0)))
	s.begin()
	return s, nil
}

func (s *server) begin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.frames = nil
	s.connections.Add(1)
}

var tagPattern = regexp.MustCompile(`#(\w+):(\d+)#`)

func (s *server) Write(f bridge.Frame) error {
	r := received{Frame: f, tag: "black", arrived: time.Now()}
	if m := tagPattern.FindSubmatch(f.Data[:min(len(f.Data), 100)]); m != nil {
		r.tag = string(m[1])
		r.captured, _ = time.ParseDuration(string(m[2]) + "ms")
	}
	r.Key, r.Data = f.Key || f.Format.Video && len(parameterSets(f.Data)) > 0, nil
	s.mu.Lock()
	defer s.mu.Unlock()
	s.frames = append(s.frames, r)
	return nil
}

func (s *server) KeyframeRequests() <-chan struct{} { return s.requests }
func (*server) Close() error                        { return nil }

func (s *server) track(video bool) []received {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.frames), func(f received) bool { return f.Format.Video != video })
}

// wantTrack checks the order of a track's sources, and its times. Each source must begin at a
// keyframe, and end with the same offset from its capture times as the stream began.
func (s *studio) wantTrack(video bool, want string) []received {
	s.t.Helper()
	all := s.track(video)
	var origin time.Duration // the capture time of PTS 0
	switch both := append(s.track(true), all...); {
	case len(both) == 0:
	case both[0].tag == "black": // Push makes it at once
		origin = s.pushed - both[0].PTS
	default:
		origin = both[0].captured - both[0].PTS
	}
	var tags []string
	for i, f := range all {
		if f.DTS < 0 || f.PTS < f.DTS || i > 0 && f.DTS <= all[i-1].DTS {
			s.t.Fatalf("frame %d has PTS %v and DTS %v, after DTS %v", i, f.PTS, f.DTS, all[max(i-1, 0)].DTS)
		}
		if i == 0 || f.tag != all[i-1].tag {
			tags = append(tags, f.tag)
			if !f.Key {
				s.t.Errorf("%s begins without a keyframe", f.tag)
			}
		}
		if f.tag != "black" && (i == len(all)-1 || f.tag != all[i+1].tag) {
			if off := origin + f.PTS - f.captured; off.Abs() > 5*time.Millisecond {
				s.t.Errorf("%s is out of sync by %v", f.tag, off)
			}
		}
	}
	if got := strings.Join(tags, " "); got != want {
		s.t.Fatalf("got the sources %q, want %q", got, want)
	}
	return all
}

func longestStep(all []received) (longest time.Duration) {
	for i := 1; i < len(all); i++ {
		longest = max(longest, all[i].DTS-all[i-1].DTS)
	}
	return longest
}
