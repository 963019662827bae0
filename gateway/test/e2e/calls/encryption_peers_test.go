//go:build e2e && long && linux

package calls_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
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
			var results []struct {
				SenderEncrypts, ReceiverEncrypts, Audible bool
				Frames                                    int
			}
			p.Eval(fmt.Sprintf(`Promise.all([[true, true], [true, false], [false, true]].map(async ([senderEncrypts, receiverEncrypts]) => {
				const options = {negotiation: %q, senderEncrypts, receiverEncrypts};
				return {...options, ...await (%s)(options)};
			}))`, negotiation, script), &results)
			for _, got := range results {
				if want := got.SenderEncrypts && got.ReceiverEncrypts; got.Frames > 0 != want || got.Audible != want {
					t.Errorf("%s, %s: got %+v, want decoded media: %v", browser, negotiation, got, want)
				}
			}
		}
		p.Close()
	}
}
