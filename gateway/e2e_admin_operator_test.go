//go:build e2e && long && linux

package gateway_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/events"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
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
	target := otherNodes(c, c.Leader())[0]
	row := nodeRow(target)
	// The publisher cannot be asked to reconnect, so it holds up the drain.
	room := claimRoomOn(t, c, target, "show")
	c.PublishPlainly(c.Balancer.URL+"/whip/"+room, gatewaytest.StartStudio(t, nil))

	p := openAdmin(t, c.Balancer.URL+"/admin?view=nodes")
	p.waitText("#node-figures", "3 of 3")
	for _, n := range c.Nodes {
		p.waitText(nodeRow(n)+".values", version)
		p.until(fmt.Sprintf(`q(%q).disabled`, nodeRow(n)+".remove"))
	}
	p.until(`document.querySelectorAll('.leader:not([hidden])').length === 1`)
	p.until(`q('.node:has(.leader:not([hidden]))').dataset.node === (await (await fetch('/v1/cluster')).json()).leader`)
	p.until(fmt.Sprintf(`/^Load\s+[\d.]+ %%\s+Rooms\s+[1-9]\d*\s+Sessions\s+1\s/.test(q(%q).innerText)`, row+".values"))
	p.inspect("nodes")

	p.click(row + ".drain")
	p.waitText("#drain-title", "Drain "+target.Name+"?")
	p.inspect("drain")
	p.click("#drain-cancel")
	if !target.Ready(t.Context()) {
		t.Error("the node is not ready after a drain was declined")
	}
	p.click(row + ".drain")
	p.set("#drain-deadline", "2h")
	p.click("#drain-start")
	p.waitText(row+".progress", "1 publisher cannot be asked to reconnect.")
	if left := p.call("GET", "/v1/nodes/"+target.Name+"/drain", "")["eta_s"].(float64); left < 3600 || target.Ready(t.Context()) {
		t.Errorf("got %v s until the deadline, want almost two hours on a node that is not ready", left)
	}
	p.inspect("nodes-draining")

	p.click(row + ".drain")
	p.confirm("Undo the drain of " + target.Name + "?")
	p.waitText(row+".state", "Up")
	target.WaitReady(testwait.HangGuard)
	p.click(row + ".drain")
	p.click("#drain-kick")
	p.click("#drain-start")
	p.waitText(row+".state", "Drained")

	target.Kill()
	p.waitText(row+".state", "Dead")
	p.inspect("nodes-dead")
	p.click(row + ".remove")
	p.waitText("#sure-title", "Remove "+target.Name+"?")
	p.inspect("remove")
	p.click("#sure-yes")
	p.waitText("#node-figures", "2 of 2")
	if left := p.call("GET", "/v1/nodes", "")["items"].([]any); len(left) != 2 {
		t.Errorf("got the nodes %v, want two", left)
	}

	leader := c.Leader()
	survivors := slices.DeleteFunc(otherNodes(c, target), func(n *gatewaytest.Member) bool { return n == leader })
	p.visit(survivors[0].URL + "/admin?view=nodes")
	p.waitText("#node-figures", "2 of 2")
	leader.Kill()
	p.waitText("#cluster-warnings", "no quorum")
	p.waitText(nodeRow(leader)+".state", "Not reporting")
	p.waitText("#node-figures", "1 of 2")
	p.inspect("nodes-no-quorum")
}

func TestE2EAdminSingleNode(t *testing.T) {
	n := startAdminNode(t)
	p := openAdmin(t, n.URL()+"/admin?view=nodes#token=owner-key")
	p.waitText("#single-node", "This is the only node")
	p.until(`q('.node .remove').hidden && q('.node .leader').hidden`)
	p.inspect("single-node")
	p.click(".node .drain")
	p.waitText("#drain-detail", "No other node can take over.")
	p.click("#drain-start")
	p.waitText(".node .state", "Drained")
	if n.Ready(t) {
		t.Error("the drained node is ready")
	}
	p.click(".node .drain")
	p.confirm("Undo the drain")
	n.WaitReady(t)
	p.click("[data-view=webhooks]")
	p.waitText("#no-webhooks", "No endpoint is configured.")
	p.inspect("no-webhooks")
}

// TestE2EAdminWebhooks replays dead letters that are on two nodes.
func TestE2EAdminWebhooks(t *testing.T) {
	receiver := newWebhookReceiver(t)
	receiver.set(http.StatusBadRequest, webhookSecret)
	// This endpoint's response is not HTTP, so the node quotes it in the error.
	garbage := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			fmt.Fprint(conn, "HTTP/1.1 200 OK\r\n"+hostileText+"\r\n\r\n")
			conn.Close()
		}
	}))
	t.Cleanup(garbage.Close)
	nodes := startNodes(t, 2, withWebhook(t, receiver), func(c *gateway.Config) {
		c.WebhookURL = append(c.WebhookURL, garbage.URL+"/hooks")
		c.WebhookTries, c.WebhookEvents = 1, []string{string(events.MessageSent)}
	})
	p := openAdmin(t, nodes[0].URL()+"/admin?view=webhooks")
	p.waitText("#no-letters", "There are no dead letters.")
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
	p.until(letters + ` === 5 && ['on n1', 'on n2'].every((node) => q('#letters').innerText.includes(node))`)
	p.waitText(".letter .reason", "Refused 1 time")
	p.click(".letter summary")
	p.waitText(".letter pre", hostileText)
	p.click("#test-webhooks")
	p.until(`document.querySelectorAll('.test.bad-text').length === 2`)
	p.waitText("#webhooks", hostileText)
	p.until(`!document.body.textContent.includes('key=hidden')`)
	p.inspect("webhooks")
	p.eval(`q('#dead-section').scrollIntoView()`, nil)
	p.inspect("dead-letters")

	receiver.set(http.StatusNoContent, webhookSecret)
	p.click(".letter:last-child .replay") // on the node that does not serve the page
	p.until(letters + ` === 4 && /Dead letters\s+4/.test(q('#webhooks').innerText)`)
	testwait.Eventually(t, "the event is delivered", func() bool { return receiver.acceptedID(events.MessageSent) != "" })
	p.click("#replay-all")
	p.confirm("Replay 4 dead letters?")
	p.waitText("#notice", "Queued 4 events")
	p.waitText("#no-letters", "There are no dead letters.")
	p.until(`/Delivered\s+5\s/.test(q('#webhooks').innerText) && q('#replay-all').disabled`)
	p.click("#test-webhooks")
	p.waitText("#webhooks", "The test event was accepted")
	p.checkClean()
}

func TestE2EAdminRevocations(t *testing.T) {
	n := startAdminNode(t)
	p := openAdmin(t, n.URL()+"/admin?view=revocations#token=owner-key")
	const me = `fetch('/v1/me', {headers: {Authorization: 'Bearer watch-key'}})`
	var viewer string
	p.eval(`(await (await `+me+`).json()).identity`, &viewer)
	own := p.call("GET", "/v1/me", "")["identity"].(string)

	p.click("#new-revocation")
	p.click("#revoke-save")
	p.waitText("#revoke-problem", "Fill in an identity")
	p.set("#revoke-identity", own)
	p.click("#revoke-save")
	p.waitText("#sure-detail", "the token that you are signed in with")
	p.click("#sure [value=no]")
	p.set("#revoke-identity", viewer)
	p.set("#revoke-expires", "2001-01-01T00:00")
	p.click("#revoke-save")
	p.waitText("#revoke-problem", "expires is in the past.")
	p.until(`q('#revoke-expires').ariaInvalid === 'true'`)
	p.inspect("revoke")
	p.set("#revoke-expires", "")
	p.click("#revoke-save")
	p.waitText(".revocation", "Tokens of "+viewer+" in all rooms")
	p.waitText(".revocation", "Revoked permanently")
	p.until(`(await ` + me + `).status === 401 && document.querySelectorAll('.revocation').length === 1`)
	p.click(".revocation .undo")
	p.confirm(viewer)
	p.waitText("#no-revocations", "No tokens are revoked.")
	p.until(`(await ` + me + `).ok && document.activeElement === q('#board')`)

	p.call("POST", "/v1/revocations", `{"identity":"ann@example.org"}`)
	p.call("POST", "/v1/revocations", `{"token_id":"`+hostileText+strings.Repeat("x", 100)+`","room":"stage"}`)
	p.waitText("#revocations", "Token "+hostileText)
	p.inspect("revocations")

	// A token for some rooms.
	p.visit(n.URL() + "/admin?view=nodes#token=team-key")
	p.waitText("#ask-detail", "“admin” grant on all rooms (*)")
	p.until(`['nodes', 'webhooks'].map((view) => q('[data-view=' + view + ']')).every((tab) => tab.ariaDisabled && tab.title.includes('“admin”'))`)
	p.inspect("limited")
	p.click("[data-view=revocations]")
	p.waitText("#no-revocations", "No tokens are revoked.")
	p.click("#new-revocation")
	p.until(`q('#revoke-room').required`)
	p.set("#revoke-identity", "ben")
	p.set("#revoke-room", "stage")
	p.click("#revoke-save")
	p.waitText("#revoke-problem", "admin")
	p.set("#revoke-room", "team-a")
	p.click("#revoke-save")
	p.waitText(".revocation", "Tokens of ben in team-a")
	p.checkClean()
}
