//go:build e2e && linux

package harness

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

// StartWithOperatorKey runs the binary with an operator token and the given data
// directory.
func StartWithOperatorKey(t *testing.T, data string) *gatewaytest.Binary {
	t.Helper()
	tokens := filepath.Join(t.TempDir(), "tokens")
	if err := os.WriteFile(tokens, []byte("operator-key * moderate,admin\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{Flags: []string{"--auth-token-file", tokens, "--data", data}})
}

// RequestWithToken sends a JSON request, requires the status want and returns the body.
func RequestWithToken(t *testing.T, method, url, token, body string, want int) []byte {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }() // it was read, or failed
	text, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != want {
		t.Fatalf("%s %s: got %d %s, %v, want %d", method, url, resp.StatusCode, text, err, want)
	}
	return text
}

// LiveHeap returns the heap size after a collection. The text profile collects first
// and reads the memory statistics before it allocates.
func LiveHeap(t *testing.T, node *gatewaytest.Binary) float64 {
	t.Helper()
	var text string
	for range 2 { // the second frees what the first finalized
		text = FetchText(t, "http://"+node.Admin+"/debug/pprof/heap?gc=1&debug=1")
	}
	const key = "# HeapAlloc = "
	_, rest, ok := strings.Cut(text, key)
	line, _, _ := strings.Cut(rest, "\n")
	bytes, err := strconv.ParseFloat(line, 64)
	if !ok || err != nil {
		t.Fatalf("the heap profile has no line %q", key)
	}
	return bytes
}

// Metric sums a metric of the node over its labels.
func Metric(t *testing.T, node *gatewaytest.Binary, name string) float64 {
	t.Helper()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(strings.NewReader(FetchText(t, "http://"+node.Admin+"/metrics")))
	if err != nil {
		t.Fatal(err)
	}
	sum := 0.0
	for _, m := range families[name].GetMetric() { // a labelled gauge is absent until its first label is set
		sum += m.GetGauge().GetValue() + m.GetCounter().GetValue() + m.GetUntyped().GetValue()
	}
	return sum
}

// FetchText returns the body of a GET, which must succeed.
func FetchText(t *testing.T, url string) string {
	t.Helper()
	response, err := http.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s %v", url, response.Status, err)
	}
	fixture.CheckPlaylist(t, response, body)
	return string(body)
}
