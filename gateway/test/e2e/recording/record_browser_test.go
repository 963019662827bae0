//go:build e2e && linux

package recording_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
)

// playerHTML is a page that plays files. Its brightness function returns the darkest
// value in the current frame, from 0 to 255.
const playerHTML = `<video muted></video><script>
const v = document.querySelector('video');
function brightness() {
	const c = new OffscreenCanvas(8, 8).getContext('2d');
	c.drawImage(v, 0, 0, 8, 8);
	return Math.min(...c.getImageData(0, 0, 8, 8).data);
}
v.crossOrigin = 'anonymous';
</script>`

// openPlayer opens playerHTML. Its server also handles /half?url=, which sends the
// first half of a file and then stalls.
func openPlayer(t *testing.T, b *gatewaytest.Browser) *gatewaytest.Page {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/half" {
			w.Header().Set("Content-Type", "text/html")
			fmt.Fprint(w, playerHTML)
			return
		}
		resp, err := http.Get(r.FormValue("url"))
		if err != nil {
			t.Error(err)
			return
		}
		defer resp.Body.Close()
		w.Header().Set("Content-Length", strconv.FormatInt(resp.ContentLength, 10))
		if _, err := io.CopyN(w, resp.Body, resp.ContentLength/2); err == nil && http.NewResponseController(w).Flush() == nil {
			select {
			case <-r.Context().Done():
			case <-t.Context().Done():
			}
		}
	}))
	t.Cleanup(server.Close)
	return b.Open(server.URL, gatewaytest.PageOptions{Light: true})
}

// playRecordings checks that Chromium plays a half-downloaded file and can seek to a
// flash and to a dark frame before it.
func playRecordings(t *testing.T, urls map[string]string, length time.Duration, names ...string) {
	t.Helper()
	p := openPlayer(t, gatewaytest.StartBrowser(t, gatewaytest.BrowserOptions{}))
	for _, name := range names {
		p.Eval(fmt.Sprintf(`void (v.src = '/half?url=' + %q, v.play())`, urls[name]), nil)
		p.WaitFor(`v.currentTime > 0.2 && v.videoWidth === 320 && v.webkitAudioDecodedByteCount > 0`, harness.JoinLimit)
		p.Eval(fmt.Sprintf(`void (v.src = %q)`, urls[name]), nil)
		p.WaitFor(fmt.Sprintf(`v.readyState >= 2 && Math.abs(v.duration - %f) < 0.1`, length.Seconds()), harness.JoinLimit)
		p.Eval(fmt.Sprintf(`void (v.currentTime = %f)`, length.Seconds()-0.45), nil)
		p.WaitFor(`!v.seeking && brightness() > 180`, harness.JoinLimit)
		p.Eval(`void (v.currentTime = 1.45)`, nil)
		p.WaitFor(`!v.seeking && brightness() < 100 && !v.error`, harness.JoinLimit)
	}
	t.Logf("Chromium plays %v with half of the file, and seeks to a flash and back", names)
}
