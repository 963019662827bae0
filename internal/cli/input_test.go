package cli

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// loopbackFlags returns the flags of a node on free loopback ports, followed by more.
func loopbackFlags(t *testing.T, more ...string) []string {
	t.Helper()
	return append([]string{"--http", "127.0.0.1:0", "--media", "127.0.0.1:0", "--turn", "off", "--admin", "off", "--data", t.TempDir()}, more...)
}

// startupLog starts a node, stops it at once and returns its log.
func startupLog(t *testing.T, flags ...string) string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var log strings.Builder
	if err := run(ctx, loopbackFlags(t, flags...), io.Discard, &log); err != nil {
		t.Fatal(err)
	}
	return log.String()
}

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

func TestUnknownEnvironmentVariables(t *testing.T) {
	for _, name := range []string{"SLUICE_AUTH_TOKENS_FILE", "sluice_auth_jwks", "SLUICE_SOMETHING_ELSE", "SLUICE_TOKEN", "SLUICE_PORT_80_TCP_ADDR", "SLUICE_SERVICE_HOST"} {
		t.Setenv(name, "private-value")
	}
	t.Setenv("SLUICE_MAX_ROOMS", "3")
	log := startupLog(t)
	for text, want := range map[string]bool{
		`"SLUICE_AUTH_TOKENS_FILE","did_you_mean":"SLUICE_AUTH_TOKEN_FILE"`: true,
		`"sluice_auth_jwks","did_you_mean":"SLUICE_AUTH_JWKS"`:              true,
		`"SLUICE_SOMETHING_ELSE"}`:                                          true,

		`"SLUICE_TOKEN"`: false, "SLUICE_MAX_ROOMS": false, "SLUICE_PORT": false, "SLUICE_SERVICE": false, "private-value": false,
	} {
		if got := strings.Contains(log, text); got != want {
			t.Errorf("%s logged: got %t, want %t", text, got, want)
		}
	}
}

func TestRiskySettingsAreReported(t *testing.T) {
	t.Parallel()
	jwks := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(jwks.Close)
	chmod := func(path string, mode os.FileMode) string {
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
		return path
	}
	const open, unscoped, writable, readable = "no authentication is configured", "another application", "can write", "can read"
	for name, tc := range map[string]struct {
		flags           []string
		text            string
		inLog, inDoctor bool
	}{
		"public URL":          {[]string{"--url", "https://media.example"}, open, true, true},
		"public node URL":     {[]string{"--node-url", "https://media.example"}, open, true, true},
		"proxy":               {[]string{"--trusted-proxies", "127.0.0.0/8"}, open, true, true},
		"proxy and tokens":    {[]string{"--trusted-proxies", "127.0.0.0/8", "--auth-token-file", tokenFile(t)}, open, false, false},
		"open on purpose":     {[]string{"--trusted-proxies", "127.0.0.0/8", "--open"}, open, false, true},
		"loopback URL":        {[]string{"--node-url", "http://localhost"}, open, false, false},
		"empty config":        {[]string{"--config", configFile(t, "")}, open, true, false},
		"members by name":     {[]string{"--auth-token-file", tokenFile(t)}, "name is a password", false, true},
		"members by token":    {[]string{"--auth-token-file", tokenFile(t), "--member-proof", "token"}, "name is a password", false, false},
		"key set":             {[]string{"--auth-jwks", jwks.URL}, unscoped, true, true},
		"key set with issuer": {[]string{"--auth-jwks", jwks.URL, "--auth-issuer", "a"}, unscoped, true, true},
		"key set with both":   {[]string{"--auth-jwks", jwks.URL, "--auth-issuer", "a", "--auth-audience", "b"}, unscoped, false, false},
		"writable tokens":     {[]string{"--auth-token-file", chmod(tokenFile(t), 0o666)}, writable, true, true},
		"writable config":     {[]string{"--config", chmod(configFile(t, ""), 0o666)}, writable, true, true},
		"readable secret":     {[]string{"--auth-key-file", chmod(keyFile(t, tokenSecret), 0o644)}, readable, false, true},
		"readable config":     {[]string{"--config", chmod(configFile(t, ""), 0o644)}, readable, false, false},
		"group reads tokens":  {[]string{"--auth-token-file", chmod(tokenFile(t), 0o640)}, readable, false, false},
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

func TestConfigStructureLimits(t *testing.T) {
	t.Parallel()
	repeat := strings.Repeat
	for name, text := range map[string]string{
		"flow lists":    "join: " + repeat("[", 2000) + repeat("]", 2000),
		"flow maps":     "join: " + repeat("{a: ", 2000) + repeat("}", 2000),
		"block lists":   repeat("- ", 2000) + "a",
		"explicit keys": repeat("? ", 2000) + "a",
		"anchors":       "join: " + repeat("&a ", 2000) + "a",
		"long key":      repeat("k", 5000) + ": [" + repeat("a,", 1000) + "a]",
		"long list":     "join: [" + repeat("a,", 40000) + "a]",
	} {
		path := configFile(t, "node: a\n"+text+"\n")
		err := run(t.Context(), []string{"config", "check", path}, io.Discard, io.Discard)
		if err == nil || !strings.HasPrefix(err.Error(), path+":2: more than ") {
			t.Errorf("%s: got %.150v, want a limit with file and line", name, err)
		}
	}
	path := configFile(t, "# "+repeat("[", 2000)+"\ntrusted-proxies:\n"+repeat("- 192.0.2.0/24\n", 2000))
	if err := run(t.Context(), []string{"config", "check", path}, io.Discard, io.Discard); err != nil {
		t.Errorf("a flat list: %v", err)
	}
}

// "config check" only inspects the URL and fetches nothing.
func TestSharedKeySetsMustBeScoped(t *testing.T) {
	t.Parallel()
	const (
		firebase = "https://www.googleapis.com/service_accounts/v1/jwk/securetoken@system.gserviceaccount.com"
		google   = "https://www.googleapis.com/oauth2/v3/certs"
	)
	for settings, refused := range map[string]bool{
		firebase:                                 true,
		strings.Replace(firebase, "@", "%40", 1): true,
		firebase + "\nauth-issuer: a":            false,
		firebase + "\nauth-audience: a":          false,
		google + "\nauth-issuer: a":              true,
		google + "\nauth-audience: a":            false,

		"https://LOGIN.microsoftonline.com.:443/tenant/discovery/v2.0/keys":                true,
		"https://www.googleapis.com/service_accounts/v1/jwk/own@a.iam.gserviceaccount.com": false,
		"https://idp.example/keys": false,
	} {
		err := run(t.Context(), []string{"config", "check", configFile(t, "auth-jwks: "+settings+"\n")}, io.Discard, io.Discard)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "--auth-audience") {
			t.Errorf("%q: got %v, want refused: %t", settings, err, refused)
		}
	}
}
