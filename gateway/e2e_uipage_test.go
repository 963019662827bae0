//go:build e2e && linux

package gateway_test

import (
	"fmt"
	"os"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// uiHangGuard limits each wait of a uiPage.
const uiHangGuard = time.Minute

// uiPage operates a page as a user does. In its expressions, q(selector) finds an element.
type uiPage struct{ *gatewaytest.Page }

func withQuery(expression string) string {
	return "await (async (q) => (" + expression + "))((selector) => document.querySelector(selector))"
}

func (p uiPage) eval(expression string, out any) { p.Eval(withQuery(expression), out) }

func (p uiPage) until(expression string) { p.WaitFor(withQuery(expression), uiHangGuard) }

func (p uiPage) waitText(selector, text string) {
	p.until(fmt.Sprintf(`q(%[1]q)?.checkVisibility() && q(%[1]q).innerText.includes(%q)`, selector, text))
}

func (p uiPage) click(selector string) {
	p.until(fmt.Sprintf(`q(%[1]q)?.checkVisibility() && !q(%[1]q).ariaDisabled && !q(%[1]q).disabled`, selector))
	p.eval(fmt.Sprintf(`q(%[1]q).focus(), q(%[1]q).click()`, selector), nil)
}

func (p uiPage) fill(selector, text string) {
	p.eval(fmt.Sprintf(`q(%q).value = %q`, selector, text), nil)
}

// navigate evaluates an expression that leaves the page, and waits for the next one.
func (p uiPage) navigate(expression string) { p.Navigate(withQuery(expression)) }

func (p uiPage) visit(url string) { p.navigate(fmt.Sprintf(`location.assign(%q)`, url)) }

// screenshot saves screenshots at phone and desktop size when SLUICE_SHOTS names a directory.
func (p uiPage) screenshot(name string) {
	if os.Getenv("SLUICE_SHOTS") == "" {
		return
	}
	const settled = "Promise.allSettled(document.getAnimations().filter((a) => a instanceof CSSTransition).map((a) => a.finished))"
	var size [2]int64
	p.Eval("[innerWidth, innerHeight]", &size)
	p.Resize(390, 844)
	p.Eval(settled, nil)
	p.Screenshot(name + "-phone")
	p.Resize(1280, 800)
	p.Eval(settled, nil)
	p.Screenshot(name)
	p.Resize(size[0], size[1])
}
