package cli

import (
	"context"
	"io"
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

func TestConfigStructureLimits(t *testing.T) {
	t.Parallel()
	repeat := strings.Repeat
	for name, text := range map[string]string{
		"flow lists":    "join: " + repeat("[", 500_000) + repeat("]", 500_000),
		"flow maps":     "join: " + repeat("{a: ", 200_000) + repeat("}", 200_000),
		"block lists":   "join:\n" + repeat("- ", 500_000) + "a",
		"explicit keys": repeat("? ", 500_000) + "a",
	} {
		path := configFile(t, "node: a\n"+text+"\n")
		err := run(t.Context(), []string{"config", "check", path}, io.Discard, io.Discard)
		if err == nil || !strings.HasPrefix(err.Error(), path+":") || !strings.Contains(err.Error(), "depth") {
			t.Errorf("%s: got %.150v, want the limit of nesting, with the file", name, err)
		}
	}
	path := configFile(t, "# "+repeat("[", 2000)+"\nopen: true\ntrusted-proxies:\n"+repeat("- 192.0.2.0/24\n", 2000))
	if err := run(t.Context(), []string{"config", "check", path}, io.Discard, io.Discard); err != nil {
		t.Errorf("a flat list: %v", err)
	}
}

// "config check" only inspects the URL and fetches nothing.
func TestKeySetsMustBeScoped(t *testing.T) {
	t.Parallel()
	const (
		own    = "https://idp.example/keys"
		google = "https://www.googleapis.com/oauth2/v3/certs"
		both   = "\nauth-issuer: a\nauth-audience: b"
		mapped = both + "\nauth-audience-claim: nonce"
	)
	for settings, refused := range map[string]bool{
		own:                        true,
		own + "\nauth-issuer: a":   true,
		own + "\nauth-audience: a": true,
		own + both:                 false,
		own + mapped:               false,
		google + both:              false,
		google + mapped:            true,

		"https://APPLEID.apple.com.:443/auth/keys" + mapped: true,
	} {
		err := run(t.Context(), []string{"config", "check", configFile(t, "auth-jwks: "+settings+"\n")}, io.Discard, io.Discard)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "--auth-audience") {
			t.Errorf("%q: got %v, want refused: %t", settings, err, refused)
		}
	}
}
