//go:build linux

package gatewaytest

import (
	"context"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// Type sends real key events to the focused element. "\t" is Tab, "\r" is Enter and
// "\x1b" is Escape.
func (p *Page) Type(keys string) {
	p.t.Helper()
	if err := chromedp.Do(p.ctx, chromedp.KeyEvent(keys)); err != nil {
		p.t.Fatalf("%s: type %q: %v", p.URL, keys, err)
	}
}

// PreferColorScheme sets the user's preferred theme, "light" or "dark".
func (p *Page) PreferColorScheme(scheme string) {
	p.t.Helper()
	err := chromedp.Do(p.ctx, chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}
		_, err := cdp.Call(ctx, t, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features})
		return err
	}))
	if err != nil {
		p.t.Fatalf("%s: prefer the %s theme: %v", p.URL, scheme, err)
	}
}
