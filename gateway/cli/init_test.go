package cli

import (
	"cmp"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func TestInitSettings(t *testing.T) {
	for host, want := range map[string]string{ // http, url and acme-domains
		"localhost:9000":             "127.0.0.1:9000",
		"::1":                        "[::1]:8080",
		"192.168.1.10":               ":8080 http://192.168.1.10:8080",
		"[2001:db8::1]:81":           ":81 http://[2001:db8::1]:81",
		"studio":                     ":8080 http://studio:8080",
		"studio.local":               ":8080 http://studio.local:8080",
		"http://media.example.org":   ":8080 http://media.example.org:8080",
		" Media.Example.org.":        ":443 https://media.example.org media.example.org",
		"https://media.example.org/": ":443 https://media.example.org media.example.org",
		"bücher.example:8443":        ":8443 https://xn--bcher-kva.example:8443 xn--bcher-kva.example",
	} {
		t.Chdir(t.TempDir())
		r := sluice(t, "init", host).expect(t, 0, "sluice --config sluice.yaml")
		cfg, err := gateway.LoadFile("sluice.yaml")
		if got := strings.TrimSpace(cfg.HTTP + " " + cfg.URL + " " + strings.Join(cfg.ACMEDomains, ",")); err != nil || got != want || cfg.MemberProof != "token" {
			t.Errorf("%s: got %q, member proof %q, %v; want %q", host, got, cfg.MemberProof, err, want)
		}
		export := "export SLUICE_TOKEN=$(cat admin.txt) SLUICE_API_URL='" + cmp.Or(cfg.URL, "http://"+cfg.HTTP) + "'\n"
		r.expect(t, 0, export)
		if strings.Contains(r.stdout, "Warning") != strings.Contains(want, "http://") {
			t.Errorf("%s: want a warning exactly for HTTP on the network, got\n%s", host, r.stdout)
		}
	}
}

func TestInitSecuresANode(t *testing.T) {
	dir := t.TempDir()
	keys, admin := filepath.Join(dir, "keys.txt"), filepath.Join(dir, "admin.txt")
	t.Run("init", func(t *testing.T) {
		t.Chdir(dir)
		sluice(t, "init").expect(t, 0, "http://127.0.0.1:8080/", "  export SLUICE_TOKEN=$(cat admin.txt)\n")
		sluice(t, "config", "check", "--strict", "sluice.yaml").expect(t, 0, "ok")
	})
	for _, name := range []string{keys, admin} {
		if info, err := os.Stat(name); err != nil || runtime.GOOS != "windows" && info.Mode().Perm() != 0o600 {
			t.Errorf("got %v, %v; want a file that only its owner can read", info, err)
		}
	}
	n := gatewaytest.Start(t, func(c *gateway.Config) { c.AuthTokenFile = keys })
	sluice(t, "rooms", "create", "show", "--url", n.URL()).expect(t, 2, "A token is required")
	sluice(t, "rooms", "create", "show", "--url", n.URL(), "--token-file", admin).expect(t, 0)
}

func TestInitRefusals(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, host := range []string{"0.0.0.0", ":8080", "192.168.1.300", "a b", `a"b`, "a\nopen: true", "a'b", "*.example.org", "example.org/path", "user@example.org", "rtmp://example.org", strings.Repeat("a.", 200) + "org"} {
		sluice(t, "init", host).expect(t, 2, "give the domain or IP address")
	}
	sluice(t, "init", "example.org:70000").expect(t, 2, "the port")
	sluice(t, "init", "https://192.168.1.10").expect(t, 2, "needs a public domain")
	if err := os.WriteFile("admin.txt", []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	sluice(t, "init").expect(t, 1, "nothing was written: admin.txt exists")
	files, _ := os.ReadDir(".")
	if text, _ := os.ReadFile("admin.txt"); len(files) != 1 || string(text) != "mine" {
		t.Errorf("got %v and %q, want only the unchanged admin.txt", files, text)
	}
}
