//go:build e2e && long && linux

package doctest

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestManualWebhooks(t *testing.T) {
	p := openPage(t, "docs/webhooks.md")
	p.initialize()
	key := p.useHTTPS()
	p.sh(exportToken + ` SLUICE_WEBHOOK_TRIES=1
		for name in a b; do echo "whsec_$(openssl rand -base64 32)" >/etc/sluice/$name-secrets; done`)
	var refuse atomic.Bool
	var accepted atomic.Int64
	p.serveApplication(func(w http.ResponseWriter, r *http.Request) {
		name := map[string]string{"app.example": "webhook", "a.example": "a", "b.example": "b"}[r.Host]
		if err := verifyWebhook(r, filepath.Join(p.etc, "sluice", name+"-secrets")); err != nil {
			t.Errorf("%s: %v", r.Host, err)
		}
		if refuse.Load() {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		accepted.Add(1)
	})
	awaitAccepted := func(want int64) {
		t.Helper()
		testwait.Eventually(t, fmt.Sprint(want, " accepted webhooks"), func() bool { return accepted.Load() == want })
	}

	node := p.serveWith("webhook-endpoint-secrets")
	ping := p.take("sh", "webhooks/test")
	p.sh(ping)
	awaitAccepted(2)
	node.stop()
	p.run("chmod 600")
	p.serveWith("webhook-secret-file")
	p.sh(ping)
	awaitAccepted(3)

	refuse.Store(true)
	for _, room := range []string{"x", "y"} {
		p.call(201, "POST", public+"/v1/rooms/"+room+"/messages", key, `{"text":"hello"}`)
		p.awaitBody(public+"/v1/webhooks/dead", key, `"room":"`+room+`"`)
	}
	refuse.Store(false)
	p.run("| jq", `"reason": "refused"`, `"type": "message"`)
	p.sh(`ID=$(curl -fsS -H "Authorization: Bearer $SLUICE_TOKEN" ` + public + `/v1/webhooks/dead | jq -r '.items[0].id')`)
	if out := p.run("/replay"); strings.Contains(out, "/problems/") {
		t.Errorf("got %s, want two replays", out)
	}
	awaitAccepted(5)
}

func verifyWebhook(r *http.Request, secretFile string) error {
	secret, err := os.ReadFile(secretFile)
	if err != nil {
		return err
	}
	webhook, err := standardwebhooks.NewWebhook(strings.TrimSpace(string(secret)))
	if err != nil {
		return err
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return err
	}
	return webhook.Verify(body, r.Header)
}
