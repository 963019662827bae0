//go:build linux

package gatewaytest

import (
	"context"
	_ "embed" // the probe
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"

	"github.com/sluicemedia/sluice/internal/base/hlsjs"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

//go:embed probe.js
var probe string

// Browser is a headless Chromium with a fake camera and microphone.
type Browser struct {
	t   testing.TB
	ctx context.Context // chromedp keeps its state in contexts
}

// BrowserOptions configures StartBrowser.
type BrowserOptions struct {
	Namespace *Namespace // nil means the test's own
	// Trusted lists plain HTTP origins, other than loopback, that may use the camera.
	Trusted []string
	// Certificates lists untrusted certificates to accept, each as the base64 SHA-256
	// of its public key.
	Certificates []string
	UserAgent    string // "" is the browser's own
	FieldTrials  string // the value of --force-fieldtrials
}

// StartBrowser starts a browser that is closed when the test ends. One browser can open
// any number of pages, but at most three should show the camera at a time. They share its
// four buffers, and the camera stops for all of them if each buffer is on display.
func StartBrowser(t testing.TB, o BrowserOptions) *Browser {
	t.Helper()
	options := []chromedp.ExecAllocatorOption{
		chromedp.ExecPath(Tool(t, "chromium")), chromedp.UserDataDir(t.TempDir()), chromedp.WindowSize(1000, 800),
		chromedp.NoFirstRun, chromedp.NoDefaultBrowserCheck, chromedp.NoSandbox,
		chromedp.Flag("headless", "new"),
		chromedp.Flag("autoplay-policy", "no-user-gesture-required"),
		chromedp.Flag("use-fake-device-for-media-stream", "fps=30"),
		chromedp.Flag("auto-select-desktop-capture-source", "Entire screen"),
		// A release up to 0.6.0 that was built without hls.js must not send the browser to the public CDN.
		chromedp.Flag("host-resolver-rules", "MAP "+hlsjs.CDNHost+" ~NOTFOUND"), chromedp.Flag("no-proxy-server", true),
	}
	for _, name := range []string{
		"use-fake-ui-for-media-stream",
		"disable-gpu", "disable-quic", "disable-background-networking", "disable-component-update", "disable-sync",
		"disable-extensions", "disable-dev-shm-usage",
		// Run every page as if it were in the foreground.
		"disable-background-timer-throttling", "disable-backgrounding-occluded-windows", "disable-renderer-backgrounding",
	} {
		options = append(options, chromedp.Flag(name, true))
	}
	if o.UserAgent != "" {
		options = append(options, chromedp.Flag("user-agent", o.UserAgent))
	}
	if o.FieldTrials != "" {
		options = append(options, chromedp.Flag("force-fieldtrials", o.FieldTrials))
	}
	if len(o.Trusted) > 0 {
		options = append(options, chromedp.Flag("unsafely-treat-insecure-origin-as-secure", strings.Join(o.Trusted, ",")))
	}
	if len(o.Certificates) > 0 {
		options = append(options, chromedp.Flag("ignore-certificate-errors-spki-list", strings.Join(o.Certificates, ",")))
	}
	if os.Geteuid() == 0 || o.Namespace != nil {
		keepPriority := testenv.KeepPriority(t)
		options = append(options, chromedp.ModifyCmdFunc(func(cmd *exec.Cmd) {
			keepPriority(cmd)
			if o.Namespace != nil {
				// The browser is controlled through a pipe, which works across namespaces.
				inside := o.Namespace.Command(context.Background(), cmd.Path, cmd.Args[1:]...)
				cmd.Path, cmd.Args = inside.Path, inside.Args
			}
		}))
	}
	allocator, cancel := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(cancel)
	ctx, cancel := chromedp.NewContext(allocator, chromedp.WithErrorf(t.Logf))
	t.Cleanup(func() {
		closing, stop := context.WithTimeout(ctx, 10*time.Second)
		defer stop()
		if err := chromedp.Cancel(closing); err != nil {
			t.Logf("chromium: close: %v", err)
		}
		cancel()
	})
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("chromium: %v", err)
	}
	return &Browser{t: t, ctx: ctx}
}

// PageOptions configures a page and its probe.
type PageOptions struct {
	Passive bool // offer a=setup:passive, which makes the gateway the DTLS client
	Barcode bool // read the frame numbers that FFmpegOptions.Barcode writes
	Light   bool // observe only the first frames of each video, for pages with many videos
	// Decoded reads the number of every decoded frame, even if it is not painted. The
	// page's Content-Security-Policy is then ignored, because it forbids the probe's worker.
	Decoded bool
	// Cell is the barcode's cell size in pixels. Zero means that of
	// FFmpegOptions.Barcode.
	Cell    int
	Private bool      // use a separate browser context, like another user
	Relay   bool      // send media only through TURN
	Via     *UDPRelay // if not nil, send media through this relay
	Omit    string    // a regular expression; attributes that match it are removed from offers
	Script  string    // runs in each document, after the probe and before the page's own scripts
}

// Page is a page in its own window.
type Page struct {
	t      testing.TB
	ctx    context.Context // chromedp keeps its state in contexts
	cancel context.CancelFunc
	URL    string

	firefox *firefoxWindow // nil in Chromium
}

// Open opens a page in its own window and waits until it has loaded.
func (b *Browser) Open(url string, o PageOptions) *Page {
	b.t.Helper()
	var private []chromedp.ContextOption
	if o.Private {
		private = append(private, chromedp.WithNewBrowserContext())
	}
	ctx, cancel := chromedp.NewContext(b.ctx, private...)
	b.t.Cleanup(cancel)
	p := &Page{t: b.t, ctx: ctx, cancel: cancel, URL: url}
	settings, err := json.Marshal(o.settings())
	if err != nil {
		b.t.Fatal(err)
	}
	script := fmt.Sprintf("window.__settings = %s;\n%s;\n%s", settings, probe, o.Script)
	err = chromedp.Do(ctx, chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, page.AddScriptToEvaluateOnNewDocument, page.AddScriptToEvaluateOnNewDocumentParams{Source: script})
		if err == nil && o.Decoded {
			_, err = cdp.Call(ctx, t, page.SetBypassCSP, page.SetBypassCSPParams{Enabled: true})
		}
		return err
	}))
	for retries := 5; err == nil; retries-- {
		err = chromedp.Do(ctx, chromedp.Navigate(url))
		// Chromium aborts a load when a network interface appears or disappears, as
		// they do in tests.
		if err == nil || retries == 0 || !strings.Contains(err.Error(), "ERR_NETWORK_CHANGED") {
			break
		}
		err = nil
	}
	if err != nil {
		b.t.Fatalf("open %s: %v", url, err)
	}
	return p
}

func (o PageOptions) settings() map[string]any {
	s := map[string]any{"passive": o.Passive, "cell": barcodeCell, "light": o.Light, "decoded": o.Decoded, "relay": o.Relay, "omit": o.Omit}
	if o.Barcode || o.Decoded {
		s["bits"] = BarcodeBits
	}
	if o.Via != nil {
		s["via"] = o.Via.candidate()
	}
	if o.Cell != 0 {
		s["cell"] = o.Cell
	}
	return s
}

// Report is the state of a page as the probe sees it. Times are in milliseconds on the
// page's clock, which started at the Unix time Origin.
type Report struct {
	Now, Origin         float64
	State               string // of the newest RTCPeerConnection
	Started, FirstFrame float64
	Presented           int // frames presented on the screen
	Callbacks           int
	Posts, Connections  int
	Session             string // URL
	Errors              []string
	Inbound, Outbound   []RTPStats
	Offer, Answer       string // current descriptions
}

// RTPStats is the part of RTCInboundRtpStreamStats and
// RTCOutboundRtpStreamStats that tests use.
type RTPStats struct {
	Kind, Codec                  string
	RID, ScalabilityMode         string
	SSRC                         uint32
	FramesEncoded, FramesDecoded int
	FramesDropped, FreezeCount   int
	KeyFramesDecoded             int
	FrameWidth, FrameHeight      int
	PacketsReceived, PacketsLost int
	PacketsSent                  int
	RetransmittedPacketsSent     int
	RetransmittedPacketsReceived int
	NackCount, PliCount          int
	FramesReceived               int
	TargetBitrate                float64
	TotalFreezesDuration         float64
	EstimatedPlayoutTimestamp    float64
	TotalAudioEnergy             float64
	TotalSamplesReceived         float64
	ConcealedSamples             float64
	JitterBufferDelay            float64
	JitterBufferEmittedCount     float64
}

// ConcealedSince returns the percentage of samples that the decoder has concealed since
// before.
func (s RTPStats) ConcealedSince(before RTPStats) float64 {
	return 100 * (s.ConcealedSamples - before.ConcealedSamples) / (s.TotalSamplesReceived - before.TotalSamplesReceived)
}

// In returns the incoming statistics of a kind, zero when there are none.
func (r Report) In(kind string) RTPStats { return ofKind(r.Inbound, kind) }

// Out returns the outgoing statistics of a kind, zero when there are none.
func (r Report) Out(kind string) RTPStats { return ofKind(r.Outbound, kind) }

func ofKind(all []RTPStats, kind string) RTPStats {
	for _, s := range all {
		if s.Kind == kind {
			return s
		}
	}
	return RTPStats{}
}

// Report returns the probe's current report.
func (p *Page) Report() Report {
	p.t.Helper()
	var r Report
	p.Eval("window.__probe.report()", &r)
	return r
}

// Eval evaluates an expression, waits for it when it is a promise, and stores
// its value in out, which may be nil.
func (p *Page) Eval(expression string, out any) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, 30*time.Second)
	defer cancel()
	wrapped := "(async () => JSON.stringify((await (" + expression + ")) ?? null))()"
	text, err := p.evaluate(ctx, wrapped)
	if err != nil {
		p.t.Fatalf("%s: %s: %v", p.URL, expression, err)
	}
	if out == nil {
		return
	}
	if err := json.Unmarshal([]byte(text), out); err != nil {
		p.t.Fatalf("%s: %s: %v: %s", p.URL, expression, err, text)
	}
}

// evaluate returns the value of an expression that resolves to a string.
func (p *Page) evaluate(ctx context.Context, expression string) (string, error) {
	if p.firefox != nil {
		return p.firefox.evaluate(ctx, expression)
	}
	return chromedp.Run(ctx, chromedp.Evaluate[string](expression, chromedp.EvalAwaitPromise))
}

// Wait polls the probe until ok returns true. It fails the test after limit.
func (p *Page) Wait(what string, limit time.Duration, ok func(Report) bool) Report {
	p.t.Helper()
	deadline := time.Now().Add(limit)
	for {
		r := p.Report()
		if ok(r) {
			return r
		}
		if time.Now().After(deadline) {
			var text string
			p.Eval("document.body.innerText", &text)
			p.t.Fatalf("%s: no %s within %v: state %s, in %+v, out %+v, errors %v\npage text: %s",
				p.URL, what, limit, r.State, r.Inbound, r.Outbound, r.Errors, strings.Join(strings.Fields(text), " "))
		}
		select {
		case <-p.ctx.Done():
			p.t.Fatalf("%s: %v", p.URL, p.ctx.Err())
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// WaitFrames waits until n frames were presented.
func (p *Page) WaitFrames(n int, limit time.Duration) Report {
	p.t.Helper()
	return p.Wait(fmt.Sprintf("%d frames", n), limit, func(r Report) bool { return r.Callbacks >= n })
}

// Frame is one frame as it was presented.
type Frame struct {
	At        time.Time
	Presented int // frames presented so far; the page may get callbacks for only some
	Number    int // from the barcode, or -1
	Width     int
}

// Frames returns the most recently presented frames, a few thousand at most.
func (p *Page) Frames() []Frame {
	p.t.Helper()
	var origin float64
	p.Eval("performance.timeOrigin", &origin)
	var raw [][4]float64
	p.Eval("window.__probe.frames", &raw)
	frames := make([]Frame, len(raw))
	for i, f := range raw {
		at := time.UnixMicro(int64((origin + f[0]) * 1000))
		frames[i] = Frame{At: at, Presented: int(f[1]), Number: int(f[2]), Width: int(f[3])}
	}
	return frames
}

// Decoded is a frame that a decoder has produced.
type Decoded struct {
	At         time.Time
	Number     int // from the barcode, or -1
	Connection int // zero-based index among the page's connections
}

// Decoded returns all frames that were decoded.
func (p *Page) Decoded() []Decoded {
	p.t.Helper()
	var origin float64
	p.Eval("performance.timeOrigin", &origin)
	var raw [][3]float64
	p.Eval("window.__probe.decoded", &raw)
	frames := make([]Decoded, len(raw))
	for i, f := range raw {
		frames[i] = Decoded{At: time.UnixMicro(int64((origin + f[0]) * 1000)), Number: int(f[1]), Connection: int(f[2])}
	}
	return frames
}

// RestartICE restarts ICE by PATCH on the page's own session.
func (p *Page) RestartICE() {
	p.t.Helper()
	p.Eval("window.__probe.restart()", nil)
}

// Close navigates away from the page, so that it ends its session, and closes it.
func (p *Page) Close() {
	p.t.Helper()
	if p.firefox != nil {
		p.firefox.close()
		return
	}
	ctx, cancel := context.WithTimeout(p.ctx, 10*time.Second)
	defer cancel()
	if err := chromedp.Do(ctx, chromedp.Navigate("about:blank")); err != nil {
		p.t.Errorf("leave %s: %v", p.URL, err)
	}
	p.cancel()
}

// CloseTab closes the tab at once, as its close button does. The page has no time for
// asynchronous cleanup.
func (p *Page) CloseTab() {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, 10*time.Second)
	defer cancel()
	if err := chromedp.Do(ctx, chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, page.Close, cdp.Empty{})
		return err
	})); err != nil {
		p.t.Errorf("close %s: %v", p.URL, err)
	}
}

// Resize sets the size of the viewport, for example to that of a phone.
func (p *Page) Resize(width, height int64) {
	p.t.Helper()
	if err := chromedp.Do(p.ctx, chromedp.EmulateViewport(width, height)); err != nil {
		p.t.Errorf("resize %s: %v", p.URL, err)
	}
}

// WaitFor waits until an expression is true. After limit it fails the test with the
// page's text.
func (p *Page) WaitFor(expression string, limit time.Duration) {
	p.t.Helper()
	for deadline := time.Now().Add(limit); ; {
		var yes bool
		p.Eval("Boolean("+expression+")", &yes)
		if yes {
			return
		}
		if time.Now().After(deadline) {
			var text string
			p.Eval("document.body.innerText", &text)
			p.t.Fatalf("%s: timed out after %v waiting for %s\npage text: %s", p.URL, limit, expression, strings.Join(strings.Fields(text), " "))
		}
		select {
		case <-p.ctx.Done():
			p.t.Fatalf("%s: %v", p.URL, p.ctx.Err())
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// Picture describes an unmuted video element, which shows another participant.
type Picture struct {
	Frames int     // presented
	Moving float64 // Unix time of the second frame in milliseconds, or 0 if there was none
}

// Pictures returns the videos of other participants, in document order.
func (p *Page) Pictures() []Picture {
	p.t.Helper()
	var all []Picture
	p.Eval("window.__probe.pictures()", &all)
	return all
}

// Screenshot saves the page as name.png in $SLUICE_SHOTS. If that is not set, it takes
// the screenshot and discards it.
func (p *Page) Screenshot(name string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, 30*time.Second)
	defer cancel()
	png, err := chromedp.Run(ctx, chromedp.CaptureScreenshot())
	if err != nil {
		p.t.Errorf("screenshot of %s: %v", p.URL, err)
		return
	}
	dir := os.Getenv("SLUICE_SHOTS")
	if dir == "" {
		return
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		p.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, name+".png"), png, 0o600); err != nil {
		p.t.Fatal(err)
	}
}
