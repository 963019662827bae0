//go:build e2e

package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOversizedFilesAreRejected(t *testing.T) {
	t.Parallel()
	large, small, ca := keyFile(t, ""), keyFile(t, ""), filepath.Join(t.TempDir(), "ca.pem")
	if err := os.Truncate(large, 8<<20+1); err != nil {
		t.Fatal(err)
	}
	if err := run(t.Context(), []string{"cluster", "init", "--out", ca}, io.Discard, io.Discard); err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	const clustered = "serve --cluster 127.0.0.1:0 --join PEER "
	fill := strings.NewReplacer("LARGE", large, "SMALL", small, "CA", ca, "URL", server.URL, "PEER", server.Listener.Addr().String())
	for _, line := range []string{
		"serve --config LARGE",
		"serve --tls-cert LARGE --tls-key SMALL",
		"serve --tls-cert SMALL --tls-key LARGE",
		"serve --acme-ca LARGE",
		"serve --auth-token-file LARGE",
		"serve --auth-key-file LARGE",
		"serve --auth-webhook URL --auth-webhook-secret-file LARGE",
		"serve --webhook-url URL --webhook-secret-file LARGE",
		"serve --record-store URL/bucket --record-store-ca LARGE",
		"serve --ice-servers-file LARGE",
		clustered + "--cluster-ca LARGE",
		clustered + "--cluster-ca LARGE --cluster-cert SMALL --cluster-key SMALL",
		clustered + "--cluster-ca CA --cluster-cert LARGE --cluster-key SMALL",
		clustered + "--cluster-token-file LARGE",
		"doctor --tls-cert LARGE --tls-key SMALL",
		"doctor URL --token-file LARGE",
		"config check LARGE",
		"cluster token --cluster-ca LARGE --node a",
		"cluster status --url URL --token-file LARGE",
		"token --key-file LARGE --room a --publish --identity a",
	} {
		args := strings.Fields(line)
		for i := range args {
			args[i] = fill.Replace(args[i])
		}
		if args[0] == "serve" || args[0] == "doctor" {
			args = append(args, loopbackFlags(t)...)
		}
		var out strings.Builder
		err := run(t.Context(), args, &out, io.Discard)
		if err == nil || !strings.Contains(fmt.Sprint(err, out.String()), large+" is larger than") {
			t.Errorf("%s: got %.200v, want an error about the size", line, err)
		}
	}
}

func TestRiskySettingsAreReported(t *testing.T) {
	t.Parallel()
	chmod := func(path string, mode os.FileMode) string {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		return path
	}
	const open, writable, readable = "no authentication is configured", "can write", "can read"
	for name, tc := range map[string]struct {
		flags           []string
		text            string
		inLog, inDoctor bool
	}{
		"proxy and tokens":   {[]string{"--trusted-proxies", "127.0.0.0/8", "--auth-token-file", tokenFile(t)}, open, false, false},
		"open on purpose":    {[]string{"--trusted-proxies", "127.0.0.0/8", "--open"}, open, false, true},
		"loopback URL":       {[]string{"--node-url", "http://localhost"}, open, false, false},
		"writable tokens":    {[]string{"--auth-token-file", chmod(tokenFile(t), 0o666)}, writable, true, true},
		"writable config":    {[]string{"--config", chmod(configFile(t, ""), 0o666)}, writable, true, true},
		"readable secret":    {[]string{"--auth-key-file", chmod(keyFile(t, tokenSecret), 0o644)}, readable, false, true},
		"readable config":    {[]string{"--config", chmod(configFile(t, ""), 0o644)}, readable, false, false},
		"group reads tokens": {[]string{"--auth-token-file", chmod(tokenFile(t), 0o640)}, readable, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := strings.Contains(startupLog(t, tc.flags...), tc.text); got != tc.inLog {
				t.Errorf("%q in the log: got %t, want %t", tc.text, got, tc.inLog)
			}
			_, report := runDoctorJSON(t, loopbackFlags(t, tc.flags...)...)
			if got := strings.Contains(fmt.Sprint(report.Results), tc.text); got != tc.inDoctor {
				t.Errorf("%q in the report: got %t, want %t", tc.text, got, tc.inDoctor)
			}
		})
	}
}
