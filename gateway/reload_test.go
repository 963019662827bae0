package gateway_test

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/doctor"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// listRoomsStatus returns the status of GET /v1/rooms with the token.
func listRoomsStatus(t *testing.T, n *gatewaytest.Node, token string) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.LocalURL()+"/v1/rooms", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := n.Client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close() // only the status matters
	return resp.StatusCode
}

func TestTokenFileIsReloaded(t *testing.T) {
	t.Parallel()
	cfg := fixture.LoopbackConfig(t)
	cfg.AuthTokenFile = filepath.Join(t.TempDir(), "tokens")
	fixture.WriteFile(t, cfg.AuthTokenFile, "first-token * admin\n")
	n, log, _, _ := fixture.StartReloadable(t, cfg)
	if got := listRoomsStatus(t, n, "first-token"); got != http.StatusOK {
		t.Fatalf("got %d", got)
	}
	fixture.WriteFile(t, cfg.AuthTokenFile, "second-token * admin\n")
	testwait.Eventually(t, "the new token is accepted", func() bool { return listRoomsStatus(t, n, "second-token") == http.StatusOK })
	testwait.Eventually(t, "the reload is logged", func() bool { return log.Count("configuration reloaded") > 0 })
	if got := listRoomsStatus(t, n, "first-token"); got != http.StatusUnauthorized {
		t.Errorf("the old token: got %d, want 401", got)
	}
	// A broken file is logged and changes nothing.
	fixture.WriteFile(t, cfg.AuthTokenFile, "second-token\n")
	testwait.Eventually(t, "the broken file is logged", func() bool { return log.Count("configuration not reloaded") > 0 })
	if got := listRoomsStatus(t, n, "second-token"); got != http.StatusOK {
		t.Errorf("after a broken file: got %d, want 200", got)
	}
	if log.Count("second-token") > 0 {
		t.Error("the log has a token in it")
	}
}

func TestSIGHUP(t *testing.T) {
	t.Parallel()
	cfg := fixture.LoopbackConfig(t)
	_, log, hangup, set := fixture.StartReloadable(t, cfg)
	changed := cfg
	changed.URL, changed.MaxRooms, changed.DrainDeadline = "http://localhost:8000", 1, time.Second
	set(changed, nil)
	hangup <- syscall.SIGHUP
	testwait.Eventually(t, "the reload", func() bool { return log.Count("configuration reloaded") == 1 })
	for setting, want := range map[string]int{"url": 1, "max-rooms": 1, "drain-deadline": 0, "http": 0} {
		if got := log.Count(`msg="setting needs a restart" setting=` + setting + "\n"); got != want {
			t.Errorf("%s: got %d restart warnings, want %d", setting, got, want)
		}
	}
	set(cfg, errors.New("config: line 3 is odd"))
	hangup <- syscall.SIGHUP
	testwait.Eventually(t, "the error", func() bool { return log.Count("line 3 is odd") == 1 })
	unsafe := cfg
	unsafe.HTTP = "0.0.0.0:80"
	set(unsafe, nil)
	hangup <- syscall.SIGHUP
	testwait.Eventually(t, "the refusal", func() bool { return log.Count("--open") == 1 })
}

func TestFailedReloadIsShown(t *testing.T) {
	t.Parallel()
	const cause = "line 3 is odd"
	cfg := fixture.LoopbackConfig(t)
	started, _, hangup, set := fixture.StartReloadable(t, cfg)
	n := fixture.AsNode(started)
	for _, err := range []error{errors.New(cause), nil} {
		set(cfg, err)
		hangup <- syscall.SIGHUP
		testwait.Eventually(t, fmt.Sprint("the node reports the error ", err), func() bool {
			return strings.Contains(n.Do(t, "GET", "/v1/nodes/self", nil, "").Body, `"reload_error":"`+cause) == (err != nil)
		})
		n.WaitMetric(t, "sluice_config_reload_failed "+map[bool]string{true: "1", false: "0"}[err != nil])
		report, visitErr := doctor.Visit(t.Context(), doctor.Target{URL: n.LocalURL(), Room: "demo"})
		if visitErr != nil {
			t.Fatal(visitErr)
		}
		if got := strings.Contains(fmt.Sprint(report.Results), cause); got != (err != nil) {
			t.Errorf("after the error %v, the doctor reports %+v", err, report.Results)
		}
	}
}

func TestAuthenticationCannotBeLostByAReload(t *testing.T) {
	t.Parallel()
	cfg := fixture.LoopbackConfig(t)
	cfg.AuthTokenFile = filepath.Join(t.TempDir(), "tokens")
	fixture.WriteFile(t, cfg.AuthTokenFile, "first-token * admin\n")
	n, log, hangup, _ := fixture.StartReloadable(t, cfg)
	if err := os.Remove(cfg.AuthTokenFile); err != nil {
		t.Fatal(err)
	}
	hangup <- syscall.SIGHUP
	testwait.Eventually(t, "the missing file is logged", func() bool { return log.Count("configuration not reloaded") > 0 })
	if got := listRoomsStatus(t, n, "other-token"); got != http.StatusUnauthorized {
		t.Errorf("without the file: got %d, want 401", got)
	}
}

// TestReloadKeepsAPublicNodeGuarded reloads a configuration with a loopback address and
// no tokens. It must be refused, because the node still listens on its public address.
func TestReloadKeepsAPublicNodeGuarded(t *testing.T) {
	t.Parallel()
	cfg := fixture.LoopbackConfig(t)
	cfg.HTTP, cfg.Media = "0.0.0.0:0", ":0"
	cfg.AuthTokenFile = filepath.Join(t.TempDir(), "tokens")
	fixture.WriteFile(t, cfg.AuthTokenFile, "first-token * admin\n")
	n, log, hangup, set := fixture.StartReloadable(t, cfg)
	changed := cfg
	changed.HTTP, changed.AuthTokenFile = "127.0.0.1:0", ""
	set(changed, nil)
	hangup <- syscall.SIGHUP
	testwait.Eventually(t, "the reload ended", func() bool {
		return log.Count("configuration not reloaded")+log.Count("configuration reloaded") > 0
	})
	if got := listRoomsStatus(t, n, "other-token"); got != http.StatusUnauthorized {
		t.Errorf("without a token: got %d, want 401", got)
	}
	if log.Count("--open") != 1 {
		t.Error("the log does not say what is wrong")
	}
}

func TestReloadNeverWeakensAuthentication(t *testing.T) {
	t.Parallel()
	const secret = "0123456789abcdef0123456789abcdef"
	keys, err := auth.ParseKeys([]byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	foreign, err := keys.Mint(auth.Claims{Identity: "a", Rooms: []auth.Pattern{"*"}, Can: []auth.Grant{auth.Admin}, Expires: time.Now().Add(time.Hour)})
	if err != nil {
		t.Fatal(err)
	}
	type change = func(*gateway.Config)
	useKeySet := func(c *gateway.Config) {
		c.AuthKeyFile, c.AuthJWKS = "", "http://127.0.0.1:0/keys"
		c.AuthIssuer, c.AuthAudience = "a", "b"
	}
	for name, tc := range map[string]struct {
		before, after change
		token         string
	}{
		"last source removed":   {func(*gateway.Config) {}, func(c *gateway.Config) { c.AuthKeyFile = "" }, "wrong-token"},
		"removed with --open":   {func(c *gateway.Config) { c.Open = true }, func(c *gateway.Config) { c.AuthKeyFile = "" }, "wrong-token"},
		"replaced by a key set": {func(*gateway.Config) {}, useKeySet, "wrong-token"},
		"issuer removed":        {func(c *gateway.Config) { c.AuthIssuer = "a" }, func(c *gateway.Config) { c.AuthIssuer = "" }, foreign},
		"audience removed":      {func(c *gateway.Config) { c.AuthAudience = "a" }, func(c *gateway.Config) { c.AuthAudience = "" }, foreign},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := fixture.LoopbackConfig(t)
			cfg.AuthKeyFile = filepath.Join(t.TempDir(), "key")
			fixture.WriteFile(t, cfg.AuthKeyFile, secret)
			tc.before(&cfg)
			n, log, hangup, set := fixture.StartReloadable(t, cfg)
			tc.after(&cfg)
			set(cfg, nil)
			for i := range 2 {
				hangup <- syscall.SIGHUP
				testwait.Eventually(t, "the reload ends", func() bool { return log.Count(" reloaded") > i })
				if got := listRoomsStatus(t, n, tc.token); got != http.StatusUnauthorized {
					t.Fatalf("got %d, want 401", got)
				}
			}
			if log.Count("needs a restart") == 0 {
				t.Error("the log does not ask for a restart")
			}
		})
	}
}

func TestKeysReloadWhileTheConfigurationIsRefused(t *testing.T) {
	t.Parallel()
	cfg := fixture.LoopbackConfig(t)
	keys := filepath.Join(t.TempDir(), "keys")
	cfg.AuthTokenFile = keys
	fixture.WriteFile(t, keys, "leaked-key * admin\n")
	n, _, hangup, set := fixture.StartReloadable(t, cfg)
	cfg.AuthTokenFile = ""
	set(cfg, nil)
	fixture.WriteFile(t, keys, "another-key * admin\n")
	hangup <- syscall.SIGHUP
	testwait.Eventually(t, "the removed key is refused", func() bool { return listRoomsStatus(t, n, "leaked-key") == http.StatusUnauthorized })
}

// reloadErrorAfter starts a node, reloads it with some lines of a configuration file, and returns
// its reload_error and its log.
func reloadErrorAfter(t *testing.T, lines string) (reloadError, logged string) {
	t.Helper()
	cfg, file := fixture.LoopbackConfig(t), filepath.Join(t.TempDir(), "sluice.yaml")
	n, log, hangup, set := fixture.StartReloadable(t, cfg)
	fixture.WriteFile(t, file, lines)
	set(gateway.LoadFile(file))
	hangup <- syscall.SIGHUP
	testwait.Eventually(t, "the reload ends", func() bool { return log.Count(" reloaded") > 0 })
	self := fixture.Decode[struct {
		ReloadError string `json:"reload_error"`
	}](t, fixture.AsNode(n).Do(t, "GET", "/v1/nodes/self", nil, ""))
	return self.ReloadError, log.String()
}

func TestReloadRefusesWhatWouldNotStart(t *testing.T) {
	t.Parallel()
	for _, setting := range []string{"secret-key-file", "brand-logo", "acme-ca", "analytics-countries", "record-ffmpeg"} {
		if got, _ := reloadErrorAfter(t, setting+": missing"); !strings.Contains(got, setting) {
			t.Errorf("got the error %q, want one about %s", got, setting)
		}
	}
}

func TestReloadIgnoresAFileThatOnlyTheStartNeeded(t *testing.T) {
	t.Parallel()
	cfg := fixture.LoopbackConfig(t)
	cfg.SecretKeyFile = filepath.Join(t.TempDir(), "key")
	fixture.WriteFile(t, cfg.SecretKeyFile, strings.Repeat("k", 32))
	_, log, hangup, set := fixture.StartReloadable(t, cfg)
	if err := os.Remove(cfg.SecretKeyFile); err != nil {
		t.Fatal(err)
	}
	cfg.MaxRooms = 1
	set(cfg, nil)
	hangup <- syscall.SIGHUP
	testwait.Eventually(t, "the reload", func() bool { return log.Count("configuration reloaded") > 0 })
}

func TestRemovedTokenStopsWorking(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"busy directory", "symbolic link", "during startup"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg, file := fixture.LoopbackConfig(t), filepath.Join(t.TempDir(), "tokens")
			cfg.AuthTokenFile = file
			fixture.WriteFile(t, file, "first-token * admin\n")
			if name == "symbolic link" {
				cfg.AuthTokenFile = filepath.Join(t.TempDir(), "link")
				if err := os.Symlink(file, cfg.AuthTokenFile); err != nil {
					t.Fatal(err)
				}
			}
			replace := sync.OnceFunc(func() { fixture.WriteFile(t, file, "second-token * admin\n") })
			n := gatewaytest.Run(t, cfg, slog.New(slog.DiscardHandler), func(g *gateway.Gateway) {
				if name == "during startup" {
					replace()
				}
				g.ReloadOn(func() (gateway.Config, error) { return cfg, nil }, nil)
			})
			testwait.Eventually(t, "the removed token is refused", func() bool {
				defer replace()
				if name == "busy directory" {
					fixture.WriteFile(t, file+".log", "line")
				}
				return listRoomsStatus(t, n, "first-token") == http.StatusUnauthorized
			})
		})
	}
}

func TestCertificateIsReloaded(t *testing.T) {
	t.Parallel()
	cfg, dir := fixture.LoopbackConfig(t), t.TempDir()
	cfg.TLSCert, cfg.TLSKey = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	first := fixture.WriteCertificate(t, cfg.TLSCert, cfg.TLSKey)
	n, _, hangup, _ := fixture.StartReloadable(t, cfg)
	if !strings.HasPrefix(n.URL(), "https://127.0.0.1:") {
		t.Errorf("the URL is %s", n.URL())
	}
	serial := func() string {
		d := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS12}}
		conn, err := d.DialContext(t.Context(), "tcp", strings.TrimPrefix(n.LocalURL(), "https://"))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		return conn.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber.String()
	}
	if got := serial(); got != first {
		t.Errorf("got the certificate %s, want %s", got, first)
	}
	second := fixture.WriteCertificate(t, cfg.TLSCert, cfg.TLSKey)
	hangup <- syscall.SIGHUP
	testwait.Eventually(t, "the new certificate", func() bool { return serial() == second })
}

// TestPrivateKeyFile checks that a node accepts a private key for verification and
// warns that the public key is enough.
func TestPrivateKeyFile(t *testing.T) {
	t.Parallel()
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	pkix, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	for _, tc := range []struct {
		kind   string
		der    []byte
		warned int
	}{{"PRIVATE KEY", pkcs8, 1}, {"PUBLIC KEY", pkix, 0}} {
		cfg := fixture.DefaultConfig(t)
		cfg.HTTP, cfg.Media, cfg.TURN, cfg.Admin, cfg.Data = "127.0.0.1:0", "127.0.0.1:0", "off", "127.0.0.1:0", t.TempDir()
		cfg.AuthKeyFile = filepath.Join(t.TempDir(), "key.pem")
		if err := os.WriteFile(cfg.AuthKeyFile, pem.EncodeToMemory(&pem.Block{Type: tc.kind, Bytes: tc.der}), 0o600); err != nil {
			t.Fatal(err)
		}
		log := &testlog.Buffer{}
		gatewaytest.Run(t, cfg, slog.New(slog.NewTextHandler(log, nil)))
		if got := log.Count("holds a private key"); got != tc.warned {
			t.Errorf("%s: got %d warnings, want %d", tc.kind, got, tc.warned)
		}
	}
}
