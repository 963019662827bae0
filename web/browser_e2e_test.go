//go:build e2e

package web_test

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"

	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// waitTimeout guards every wait against hanging. It is not a performance limit.
const waitTimeout = 30 * time.Second

// tab is one page in a browser. Unexpected console errors fail the test at cleanup.
type tab struct {
	t   *testing.T
	ctx context.Context

	mu            sync.Mutex
	consoleErrors []string
	allowed       []string
}

// newBrowser starts Chromium with a fake camera and microphone.
func newBrowser(t *testing.T) context.Context {
	t.Helper()
	path := os.Getenv("CHROMIUM")
	if path == "" {
		path = "/usr/bin/chromium"
	}
	if _, err := os.Stat(path); err != nil {
		t.Fatalf("Chromium is missing (run scripts/deps): %v", err)
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:],
		chromedp.ExecPath(path),
		chromedp.NoSandbox,
		chromedp.Flag("headless", "new"),
		chromedp.Flag("disable-gpu", true),
		chromedp.Flag("disable-background-networking", true),
		chromedp.Flag("disable-component-update", true),
		chromedp.Flag("disable-quic", true),
		chromedp.Flag("mute-audio", true),
		chromedp.Flag("autoplay-policy", "no-user-gesture-required"),
		chromedp.Flag("use-fake-ui-for-media-stream", true),
		chromedp.Flag("use-fake-device-for-media-stream", "fps=30"),
		// Pages on this name are not in a secure context.
		chromedp.Flag("host-resolver-rules", "MAP insecure.test 127.0.0.1"),
		chromedp.WindowSize(1280, 800),
	)
	if os.Geteuid() == 0 {
		options = append(options, chromedp.ModifyCmdFunc(testenv.KeepPriority(t)))
	}
	ctx, cancel := chromedp.NewExecAllocator(t.Context(), options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	if err := chromedp.Do(ctx); err != nil {
		t.Fatalf("start Chromium: %v", err)
	}
	return ctx
}

// openTab opens a page in a new tab. It ignores console errors that contain one of
// allowed, such as "409", because browsers log every failed request.
func openTab(t *testing.T, browser context.Context, url string, allowed ...string) *tab {
	t.Helper()
	ctx, cancel := chromedp.NewContext(browser)
	p := &tab{t: t, ctx: ctx, allowed: allowed}
	// The player and the publisher ask whether they may chat, and try a WebSocket, which the fake gateway lacks.
	p.allowed = append(p.allowed, "Error during WebSocket handshake")
	if strings.Contains(url, "/play/") || strings.Contains(url, "/publish/") {
		p.allowed = append(p.allowed, "/v1/rooms/garden/events")
	}
	if err := chromedp.Listen(ctx, p.listen); err != nil {
		t.Fatalf("open a tab: %v", err)
	}
	t.Cleanup(func() {
		cancel()
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, message := range p.consoleErrors {
			t.Errorf("console error: %s", message)
		}
	})
	if err := chromedp.Do(ctx, chromedp.Navigate(url)); err != nil {
		t.Fatalf("open %s: %v", url, err)
	}
	return p
}

// listen collects errors, warnings and policy violations.
func (p *tab) listen(event any) {
	var message string
	switch e := event.(type) {
	case *log.EventEntryAdded:
		if e.Entry.Level == log.EntryLevelError || e.Entry.Source == log.EntrySourceSecurity {
			message = fmt.Sprintf("%s %s", e.Entry.Text, e.Entry.URL)
		}
	case *runtime.EventExceptionThrown:
		message = exceptionText(e.ExceptionDetails)
	}
	if message == "" {
		return
	}
	for _, allowed := range p.allowed {
		if strings.Contains(message, allowed) {
			return
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.consoleErrors = append(p.consoleErrors, message)
}

// eval runs an expression, awaits it, and decodes its JSON.
func eval[T any](p *tab, expression string) T {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, waitTimeout)
	defer cancel()
	wrapped := "(async () => JSON.stringify((await (" + expression + ")) ?? null))()"
	raw, err := chromedp.Run(ctx, chromedp.Evaluate[string](wrapped, chromedp.EvalAwaitPromise))
	if err != nil {
		p.t.Fatalf("evaluate %s: %v", expression, err)
	}
	var value T
	if err := json.Unmarshal([]byte(raw), &value); err != nil {
		p.t.Fatalf("evaluate %s: got %s: %v", expression, raw, err)
	}
	return value
}

// until waits for an expression to become true, and reports the session history on
// timeout. It polls from Go, because the page's Content-Security-Policy blocks
// chromedp.Poll.
func (p *tab) until(expression string) {
	p.t.Helper()
	deadline := time.NewTimer(waitTimeout)
	defer deadline.Stop()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for !eval[bool](p, "Boolean("+expression+")") {
		select {
		case <-tick.C:
		case <-deadline.C:
			history := eval[json.RawMessage](p, "window.sluice?.session")
			text := eval[string](p, "document.body.innerText")
			p.t.Fatalf("timed out waiting for %s\nhistory %s\npage %s", expression, history, text)
		}
	}
}

func (p *tab) run(actions ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, waitTimeout)
	defer cancel()
	if err := chromedp.Do(ctx, actions...); err != nil {
		p.t.Fatalf("drive the page: %v", err)
	}
}

func jsNumber(n int) string { return fmt.Sprint(n) }

func jsString(s string) string {
	quoted, err := json.Marshal(s)
	if err != nil {
		return `""` // cannot happen with a string
	}
	return string(quoted)
}

func exceptionText(details *runtime.ExceptionDetails) string {
	if details.Exception != nil && details.Exception.Description != "" {
		return details.Exception.Description
	}
	return details.Text
}
