//go:build e2e

package gateway_test

import (
	"crypto/tls"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestKeysReloadWhileAnotherFileIsBroken(t *testing.T) {
	t.Parallel()
	for _, broken := range []string{"ice", "jwt", "cert"} {
		t.Run(broken, func(t *testing.T) {
			t.Parallel()
			cfg, dir := fixture.LoopbackConfig(t), t.TempDir()
			cfg.AuthTokenFile, cfg.AuthKeyFile, cfg.ICEServersFile = filepath.Join(dir, "keys"), filepath.Join(dir, "jwt"), filepath.Join(dir, "ice")
			cfg.TLSCert, cfg.TLSKey = filepath.Join(dir, "cert"), filepath.Join(dir, "key")
			fixture.WriteCertificate(t, cfg.TLSCert, cfg.TLSKey)
			fixture.WriteFile(t, cfg.AuthTokenFile, "leaked-key * admin\n")
			fixture.WriteFile(t, cfg.AuthKeyFile, strings.Repeat("k", 32))
			fixture.WriteFile(t, cfg.ICEServersFile, "")
			n, log, _, _ := fixture.StartReloadable(t, cfg)
			n.Client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}}}
			fixture.WriteFile(t, filepath.Join(dir, broken), "broken")
			testwait.Eventually(t, "the broken file is logged", func() bool { return log.Count("configuration not reloaded") > 0 })
			fixture.WriteFile(t, cfg.AuthTokenFile, "another-key * admin\n")
			testwait.Eventually(t, "the removed key is refused", func() bool { return listRoomsStatus(t, n, "leaked-key") == http.StatusUnauthorized })
		})
	}
}

func TestReloadErrorHasNoSecret(t *testing.T) {
	t.Parallel()
	for lines, want := range map[string]string{
		"url: https://u:HIDDEN@127.0.0.1":             "url: ",
		"auth-jwks: https://127.0.0.1/%zz?key=HIDDEN": "auth-jwks: ",
		"dial-allow: rtsp://admin:HIDDEN@127.0.0.1/x": "dial-allow: ",
		"turn: turn:u:HIDDEN@127.0.0.1":               "turn: ",
		"trusted-proxies: http://u:HIDDEN@127.0.0.1":  "trusted-proxies: ",
		"webhook-secret-file: whsec_HIDDEN":           "webhook-secret-file: ",
		"ice-servers-file: turn:127.0.0.1 u HIDDEN":   "ice-servers-file: ",
		"secret-key-file: HIDDEN":                     "secret-key-file: ",
		"tls-cert: HIDDEN\ntls-key: HIDDEN":           "tls-key: ",
		"HIDDEN acme all name=a: b":                   ":1: unknown setting",
		"turn: 3478x":                                 `"3478x"`,
	} {
		if got, logged := reloadErrorAfter(t, lines); !strings.Contains(got, want) || strings.Contains(got+logged, "HIDDEN") {
			t.Errorf("%s: got the error %q, want %q in it, and the secret neither there nor in the log", lines, got, want)
		}
	}
}
