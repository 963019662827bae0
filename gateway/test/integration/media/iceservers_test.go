package media_test

import (
	"net/http"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestICEServerLinks(t *testing.T) {
	t.Parallel()
	n := fixture.Start(t, fixture.WithTokens(t), fixture.WithICEServers(t))
	if _, err := n.Rooms().Create("demo", gatewaytest.Waiting()); err != nil {
		t.Fatal(err)
	}
	want := []string{fixture.TURNLink, fixture.STUNLink}
	_, resp := n.Post(t, "/whip/demo", "publish-key", fixture.Offer(t, webrtc.RTPTransceiverDirectionSendonly))
	if got := fixture.ICELinks(resp.Header); !slices.Equal(got, want) {
		t.Errorf("WHIP: got %q, want %q", got, want)
	}
	_, resp = n.Post(t, "/whep/demo", "watch-key-1", fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly))
	if got := fixture.ICELinks(resp.Header); !slices.Equal(got, want) {
		t.Errorf("WHEP: got %q, want %q", got, want)
	}
	preflight := []string{"Origin", "https://page.example", "Access-Control-Request-Method", "POST"}
	for _, tc := range []struct {
		name, path string
		headers    []string
		want       []string
	}{
		{"a publisher", "/whip/demo", []string{"Authorization", "Bearer publish-key"}, want},
		{"a viewer", "/whep/demo/main", []string{"Authorization", "Bearer watch-key-1", "Origin", "https://page.example"}, want},
		{"an anonymous caller", "/whep/demo", nil, nil},
		{"a wrong token", "/whip/demo", []string{"Authorization", "Bearer wrong-token"}, nil},
		{"another grant", "/whip/demo", []string{"Authorization", "Bearer watch-key-1"}, nil},
		{"another room", "/whep/demo", []string{"Authorization", "Bearer moderate-key"}, nil},
		{"a preflight", "/whip/demo", preflight, nil},
		{"a preflight with a token", "/whip/demo", append(preflight, "Authorization", "Bearer publish-key"), nil},
	} {
		resp := n.Do(t, "OPTIONS", tc.path, tc.headers, "")
		if got := fixture.ICELinks(resp.Header); resp.StatusCode != http.StatusOK || !slices.Equal(got, tc.want) {
			t.Errorf("OPTIONS by %s: got %d %q, want 200 %q", tc.name, resp.StatusCode, got, tc.want)
		}
	}
	if resp := n.Do(t, "POST", "/whip/demo", []string{"Authorization", "Bearer publish-key", "Content-Type", "text/plain"}, "x"); len(resp.Header.Values("Link")) != 0 {
		t.Errorf("a refusal carries %q", resp.Header.Values("Link"))
	}
}

func TestICEServersFileIsReloaded(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		cfg := fixture.LoopbackConfig(t)
		cfg.ICEServersFile = filepath.Join(t.TempDir(), "ice-servers")
		fixture.WriteFile(t, cfg.ICEServersFile, "stun:first.example\n")
		n, log, hangup, _ := fixture.StartReloadable(t, cfg)
		link := func() string { return fixture.AsNode(n).Do(t, "OPTIONS", "/whip/demo", nil, "").Header.Get("Link") }
		if got := link(); got != `<stun:first.example>; rel="ice-server"` {
			t.Errorf("got %q", got)
		}
		fixture.WriteFile(t, cfg.ICEServersFile, "turn:second.example secret=not-for-the-log-either extra extra\n")
		hangup <- syscall.SIGHUP
		testwait.Eventually(t, "the broken file is logged", func() bool { return log.Count("configuration not reloaded") > 0 })
		if got := link(); got != `<stun:first.example>; rel="ice-server"` {
			t.Errorf("after a broken file: got %q", got)
		}
		if log.Count("not-for-the-log") > 0 {
			t.Error("the log has a secret in it")
		}
		fixture.WriteFile(t, cfg.ICEServersFile, "stun:second.example\n")
		hangup <- syscall.SIGHUP
		testwait.Eventually(t, "the new server", func() bool { return link() == `<stun:second.example>; rel="ice-server"` })
	})
}
