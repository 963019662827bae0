//go:build e2e && long && linux

package calls_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/e2e/harness"
)

// A browser silently bypasses a transform that was set too late. This test pairs an
// encrypting connection with a plain one, for each way in which senders and receivers arise.
func TestE2EEncryptionCoversEveryNegotiation(t *testing.T) {
	script, err := os.ReadFile("testdata/encryptedpeers.js")
	if err != nil {
		t.Fatal(err)
	}
	d := harness.StartDesktop(t, harness.FirefoxFlags...)
	for browser, open := range map[string]func(string, gatewaytest.PageOptions) *gatewaytest.Page{
		"Chromium": gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{Namespace: d.NS}).Open, "Firefox": d.Firefox.Open,
	} {
		p := harness.Page{Page: open(d.Node.URL+"/meet/secret?"+harness.TinyCamera+"#key="+callKey, gatewaytest.PageOptions{})}
		p.Until(`q('#encrypted').checkVisibility() && q('#preview').videoWidth > 0`)
		for _, negotiation := range []string{"sender offers", "receiver offers", "both send", "without SSRCs"} {
			for _, encrypts := range [][2]bool{{true, true}, {true, false}, {false, true}} {
				options := fmt.Sprintf(`{negotiation: %q, senderEncrypts: %v, receiverEncrypts: %v}`, negotiation, encrypts[0], encrypts[1])
				var got struct {
					Frames  int
					Audible bool
				}
				p.Eval(fmt.Sprintf("(%s)(%s)", script, options), &got)
				if want := encrypts[0] && encrypts[1]; got.Frames > 0 != want || got.Audible != want {
					t.Errorf("%s, %s: got %+v, want decoded media: %v", browser, options, got, want)
				}
			}
		}
		p.Close()
	}
}
