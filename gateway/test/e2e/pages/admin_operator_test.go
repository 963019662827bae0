//go:build e2e && long && linux

package pages_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// nodeRow returns the selector of a node in the Nodes view.
func nodeRow(n *gatewaytest.Member) string { return fmt.Sprintf("[data-node=%s] ", n.Name) }

// TestE2EAdminCluster drains, restores and removes a node of three, through the balancer.
func TestE2EAdminCluster(t *testing.T) {
	c := gatewaytest.StartCluster(t, gatewaytest.ClusterOptions{})
	out, err := exec.Command(c.Nodes[0].Program, "version").Output()
	if err != nil {
		t.Fatal(err)
	}
	version := strings.Fields(string(out))[1]
	target := harness.OtherNodes(c, c.Leader())[0]
	row := nodeRow(target)
	// The publisher cannot be asked to reconnect, so it holds up the drain.
	room := harness.ClaimRoomOn(t, c, target, "show")
	c.PublishPlainly(c.Balancer.URL+"/whip/"+room, gatewaytest.StartStudio(t, nil))

	p := openAdmin(t, c.Balancer.URL+"/admin?view=nodes")
	p.WaitText("#node-figures", "3 of 3")
	for _, n := range c.Nodes {
		p.WaitText(nodeRow(n)+".values", version)
		p.Until(fmt.Sprintf(`q(%q).disabled`, nodeRow(n)+".remove"))
	}
	p.Until(`document.querySelectorAll('.leader:not([hidden])').length === 1`)
	p.Until(`q('.node:has(.leader:not([hidden]))').dataset.node === (await (await fetch('/v1/cluster')).json()).leader`)
	p.Until(fmt.Sprintf(`/^Load\s+[\d.]+ %%\s+Memory\s+[\d.]+ %%\s+Rooms\s+[1-9]\d*\s+Sessions\s+1\s/.test(q(%q).innerText)`, row+".values"))
	p.WaitText(row+".largest", room+" (")
	p.inspect("nodes")

	p.Click(row + ".drain")
	p.WaitText("#drain-title", "Drain "+target.Name+"?")
	p.inspect("drain")
	p.Click("#drain-cancel")
	if !target.Ready(t.Context()) {
		t.Error("the node is not ready after a drain was declined")
	}
	p.Click(row + ".drain")
	p.set("#drain-deadline", "2h")
	p.Click("#drain-start")
	p.WaitText(row+".progress", "1 publisher cannot be asked to reconnect.")
	if left := p.call("GET", "/v1/nodes/"+target.Name+"/drain", "")["eta_s"].(float64); left < 3600 || target.Ready(t.Context()) {
		t.Errorf("got %v s until the deadline, want almost two hours on a node that is not ready", left)
	}
	p.inspect("nodes-draining")

	p.Click(row + ".drain")
	p.confirm("Undo the drain of " + target.Name + "?")
	p.WaitText(row+".state", "Up")
	target.WaitReady(testwait.HangGuard)
	p.Click(row + ".drain")
	p.Click("#drain-kick")
	p.Click("#drain-start")
	p.WaitText(row+".state", "Drained")

	target.Kill()
	p.WaitText(row+".state", "Dead")
	p.inspect("nodes-dead")
	p.Click(row + ".remove")
	p.WaitText("#sure-title", "Remove "+target.Name+"?")
	p.WaitText("#sure-detail", "How much that is cannot be determined while the node is down.")
	p.inspect("remove")
	p.Click("#sure-yes")
	p.WaitText("#node-figures", "2 of 2")
	// The balancer may choose a node that has yet to learn of the removal.
	testwait.Eventually(t, "two nodes are listed", func() bool { return len(p.call("GET", "/v1/nodes", "")["items"].([]any)) == 2 })

	leader := c.Leader()
	survivors := slices.DeleteFunc(harness.OtherNodes(c, target), func(n *gatewaytest.Member) bool { return n == leader })
	p.Visit(survivors[0].URL + "/admin?view=nodes")
	p.WaitText("#node-figures", "2 of 2")
	leader.Kill()
	p.WaitText("#cluster-warnings", "no quorum")
	p.WaitText(nodeRow(leader)+".state", "Not reporting")
	p.WaitText("#node-figures", "1 of 2")
	p.inspect("nodes-no-quorum")
}

func TestE2EAdminSingleNode(t *testing.T) {
	n := startAdminNode(t)
	p := openAdmin(t, n.URL()+"/admin?view=nodes#token=owner-key")
	p.WaitText("#single-node", "This is the only node")
	p.Until(`q('.node .remove').hidden && q('.node .leader').hidden`)
	p.inspect("single-node")
	p.Click(".node .drain")
	p.WaitText("#drain-detail", "No other node can take over.")
	p.Click("#drain-start")
	p.WaitText(".node .state", "Drained")
	if n.Ready(t) {
		t.Error("the drained node is ready")
	}
	p.Click(".node .drain")
	p.confirm("Undo the drain")
	n.WaitReady(t)
	p.Click("[data-view=webhooks]")
	p.WaitText("#no-webhooks", "No endpoint is configured.")
	p.inspect("no-webhooks")
}

// TestE2EAdminWebhooks replays dead letters that are on two nodes.
func TestE2EAdminWebhooks(t *testing.T) {
	receiver := fixture.NewWebhookReceiver(t)
	receiver.Set(http.StatusBadRequest, fixture.WebhookSecret)
	// This endpoint's response is not HTTP, so the node quotes it in the error.
	garbage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			fmt.Fprint(conn, "HTTP/1.1 200 OK\r\n"+hostileText+"\r\n\r\n")
			conn.Close()
		}
	}))
	t.Cleanup(garbage.Close)
	nodes := fixture.StartNodes(t, 2, fixture.WithWebhook(t, receiver), func(c *gateway.Config) {
		c.WebhookURL = append(c.WebhookURL, garbage.URL+"/hooks")
		c.WebhookTries, c.WebhookEvents = 1, []string{string(events.MessageSent)}
	})
	p := openAdmin(t, nodes[0].URL()+"/admin?view=webhooks")
	p.WaitText("#no-letters", "There are no dead letters.")
	for i, count := range []int{1, 2} {
		room := fmt.Sprint("room-", i+1)
		p.call("POST", "/v1/rooms", `{"name":"`+room+`"}`)
		p.call("POST", "/v1/rooms/"+room+"/messages", `{"text":"`+hostileText+`"}`) // gives the room an owner
		p.call("POST", "/v1/rooms/"+room+"/move", fmt.Sprintf(`{"to":"n%d"}`, i+1))
		for range count {
			p.call("POST", "/v1/rooms/"+room+"/messages", `{"text":"`+hostileText+`"}`)
		}
	}
	const letters = `document.querySelectorAll('.letter').length`
	p.Until(letters + ` === 5 && ['on n1', 'on n2'].every((node) => q('#letters').innerText.includes(node))`)
	p.WaitText(".letter .reason", "Refused 1 time")
	p.Click(".letter summary")
	p.WaitText(".letter pre", hostileText)
	p.Click("#test-webhooks")
	p.Until(`document.querySelectorAll('.test.bad-text').length === 2`)
	p.WaitText("#webhooks", hostileText)
	p.Until(`!document.body.textContent.includes('key=hidden')`)
	p.inspect("webhooks")
	p.Run(`q('#dead-section').scrollIntoView()`, nil)
	p.inspect("dead-letters")

	receiver.Set(http.StatusNoContent, fixture.WebhookSecret)
	p.Click(".letter:last-child .replay") // on the node that does not serve the page
	p.Until(letters + ` === 4 && /Dead letters\s+4/.test(q('#webhooks').innerText)`)
	testwait.Eventually(t, "the event is delivered", func() bool { return receiver.AcceptedID(events.MessageSent) != "" })
	p.Click("#replay-all")
	p.confirm("Replay 4 dead letters?")
	p.WaitText("#notice", "Queued 4 events")
	p.WaitText("#no-letters", "There are no dead letters.")
	p.Until(`/Delivered\s+5\s/.test(q('#webhooks').innerText) && q('#replay-all').disabled`)
	p.Click("#test-webhooks")
	p.WaitText("#webhooks", "The test event was accepted")
	p.checkClean()
}

func TestE2EAdminRevocations(t *testing.T) {
	n := startAdminNode(t)
	p := openAdmin(t, n.URL()+"/admin?view=revocations#token=owner-key")
	const me = `fetch('/v1/me', {headers: {Authorization: 'Bearer watch-key'}})`
	var viewer string
	p.Run(`(await (await `+me+`).json()).identity`, &viewer)
	own := p.call("GET", "/v1/me", "")["identity"].(string)

	p.Click("#new-revocation")
	p.Click("#revoke-save")
	p.WaitText("#revoke-problem", "Fill in an identity")
	p.set("#revoke-identity", own)
	p.Click("#revoke-save")
	p.WaitText("#sure-detail", "the token that you are signed in with")
	p.Click("#sure [value=no]")
	p.set("#revoke-identity", viewer)
	p.set("#revoke-expires", "2001-01-01T00:00")
	p.Click("#revoke-save")
	p.WaitText("#revoke-problem", "expires is in the past.")
	p.Until(`q('#revoke-expires').ariaInvalid === 'true'`)
	p.inspect("revoke")
	p.set("#revoke-expires", "")
	p.Click("#revoke-save")
	p.WaitText(".revocation", "Tokens of "+viewer+" in all rooms")
	p.WaitText(".revocation", "Revoked permanently")
	p.Until(`(await ` + me + `).status === 401 && document.querySelectorAll('.revocation').length === 1`)
	p.Click(".revocation .undo")
	p.confirm(viewer)
	p.WaitText("#no-revocations", "No tokens are revoked.")
	p.Until(`(await ` + me + `).ok && document.activeElement === q('#board')`)

	p.call("POST", "/v1/revocations", `{"identity":"ann@example.org"}`)
	p.call("POST", "/v1/revocations", `{"token_id":"`+hostileText+strings.Repeat("x", 100)+`","room":"stage"}`)
	p.WaitText("#revocations", "Token "+hostileText)
	p.inspect("revocations")

	// A token for some rooms.
	p.Visit(n.URL() + "/admin?view=nodes#token=team-key")
	p.WaitText("#ask-detail", "“admin” grant on all rooms (*)")
	p.Until(`['nodes', 'webhooks'].map((view) => q('[data-view=' + view + ']')).every((tab) => tab.ariaDisabled && tab.title.includes('“admin”'))`)
	p.inspect("limited")
	p.Click("[data-view=revocations]")
	p.WaitText("#no-revocations", "No tokens are revoked.")
	p.Click("#new-revocation")
	p.Until(`q('#revoke-room').required`)
	p.set("#revoke-identity", "ben")
	p.set("#revoke-room", "stage")
	p.Click("#revoke-save")
	p.WaitText("#revoke-problem", "admin")
	p.set("#revoke-room", "team-a")
	p.Click("#revoke-save")
	p.WaitText(".revocation", "Tokens of ben in team-a")
	p.checkClean()
}
