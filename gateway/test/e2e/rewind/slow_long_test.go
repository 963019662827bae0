//go:build e2e && long && linux

package rewind_test

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// slowBody is read at a bit rate.
type slowBody struct {
	io.ReadCloser
	kbps int
}

func (b slowBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p[:min(len(p), 4096)])
	<-time.After(time.Duration(8*n) * time.Millisecond / time.Duration(b.kbps))
	return n, err
}

// through returns the show as a viewer sees it whose every request first waits for a delay, and whose
// stored media arrives at a bit rate.
func (s show) through(delay time.Duration, kbps int) show {
	s.t.Helper()
	node, err := url.Parse(s.URL)
	if err != nil {
		s.t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(node)
	proxy.FlushInterval = -1
	proxy.ModifyResponse = func(r *http.Response) error {
		if strings.HasPrefix(r.Request.URL.Path, "/dvr/") {
			r.Body = slowBody{r.Body, kbps}
		}
		return nil
	}
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) }
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-time.After(delay):
			proxy.ServeHTTP(w, r)
		case <-r.Context().Done():
		}
	}))
	s.t.Cleanup(server.Close)
	s.URL = server.URL
	return s
}

// checkLoadsOnce checks that an action leads to a frame, and that no request has been aborted or has failed.
func checkLoadsOnce(t *testing.T, what string, p harness.Page, frame int, action func()) {
	t.Helper()
	checkFrame(t, what, firstFrameAfter(p, action), frame)
	var faults []string
	p.Run(`sluice.session.history.filter(({state, detail}) => detail === 'stuck' || (state === 'hls' && !detail.startsWith('buffer'))).map(({detail}) => detail)`, &faults)
	if len(faults) > 0 {
		t.Errorf("%s: got the faults %q, want none", what, faults)
	}
}

// logPlaylistsOnFailure logs the media playlists of the latest span if the test fails.
func (s show) logPlaylistsOnFailure() {
	var text string
	for _, uri := range regexp.MustCompile(`[^"\s]+\.m3u8`).FindAllString(s.Call("GET", "/dvr/show/index.m3u8", ""), -1) {
		text += s.Call("GET", "/dvr/show/"+uri, "")
	}
	s.t.Cleanup(func() {
		if s.t.Failed() {
			s.t.Log(text)
		}
	})
}

func TestE2EReplayWithLatency(t *testing.T) {
	s := startShow(t, `"public":true`)
	stop := s.publish(0)
	earlier := s.awaitStored(1, 5*time.Second)
	s.end(1, stop)
	stop = s.publish(2000)
	later := s.awaitStored(2, 9*time.Second)
	s.end(2, stop)

	p := s.through(150*time.Millisecond, 100000).watch("/play/show")
	p.WaitText("#replay", "Watch replay")
	checkLoadsOnce(t, "Watch replay", p, earlier.first, func() { p.Click("#replay") })
	checkLoadsOnce(t, "the next span", p, later.first, func() {})
	at := earlier.From.Add(3 * time.Second).Truncate(time.Second)
	p.Click("#open-date")
	setClipTime(p, "#date-time", at)
	checkLoadsOnce(t, "a seek into another span", p, frameAt(earlier, at), func() { p.Click("#date-go") })
	harness.CheckNoPageErrors(t, p.Page)
}

// A rung begins with a gap, so only the source has the start of the show. At this bit rate, its first segment takes
// longer than the player waits without progress.
func TestE2EReplayOnASlowLinkHasTheStart(t *testing.T) {
	s := startShow(t, `"public":true,"transcode":"auto"`, "--transcode-ladder", "144:80k,96:40k", "--transcode-slots", "2")
	stop := s.publish(0)
	stored := s.awaitStored(1, 10*time.Second)
	s.end(1, stop)
	s.logPlaylistsOnFailure()

	p := s.through(40*time.Millisecond, 130).watch("/play/show")
	p.WaitText("#replay", "Watch replay")
	checkLoadsOnce(t, "Watch replay", p, stored.first, func() { p.Click("#replay") })
	awaitMotion(p)
	harness.CheckNoPageErrors(t, p.Page)
}
