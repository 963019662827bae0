//go:build e2e && long

package calls_test

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

func TestReconnectKeepsSteering(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		nodes := fixture.StartNodes(t, 2)
		n := nodes[0]
		for _, name := range []string{"ann", "bob"} {
			gatewaytest.Publish(t, n.URL(), "demo/"+name, 10, fixture.CodecNamed(t, "VP8"))
		}
		fixture.WaitPublications(t, n, "demo", 2)
		var checks []func()
		for _, c := range []struct {
			path, change, want string
			resumes            bool
		}{
			{"/ann?", `{"publication":"bob","priority":2,"audio":false,"maxHeight":180}`, "/whep/demo/bob?audio=false&" + fixture.BudgetQuery + "&priority=2", true},
			{"?follow=speakers&except=ann&", `{"except":["bob"],"video":false}`, "/whep/demo?" + fixture.BudgetQuery + "&except=bob&follow=speakers&video=false", false},
		} {
			session := fixture.PathOf(t, gatewaytest.Play(t, n.URL()+"/whep/demo"+c.path+fixture.BudgetQuery, gatewaytest.Way{}).Session.Location())
			if got := n.DoJSON(t, "POST", session+"/layer", "", c.change); got.StatusCode != http.StatusOK {
				t.Fatalf("%s: got %d %s", c.change, got.StatusCode, got.Body)
			}
			stream := fixture.OpenStream(t, fixture.HTTP1.Client(t), n.LocalURL()+n.Subscribe(t, session+"/events", `["reconnect"]`))
			checks = append(checks, func() {
				var move struct{ URL string }
				if err := json.Unmarshal([]byte(stream.Next(t).Data), &move); err != nil {
					t.Fatal(err)
				}
				unmarked := regexp.MustCompile(`&moved=[^&]+`).ReplaceAllString(move.URL, "")
				if to, _, resumes := strings.Cut(unmarked, "&resume="); !strings.HasSuffix(to, c.want) || resumes != c.resumes {
					t.Errorf("after %s: got %s, want %s, with resume: %t", c.change, move.URL, c.want, c.resumes)
				}
			})
		}
		n.Drain(time.Minute)
		for _, check := range checks {
			check()
		}
	})
}
