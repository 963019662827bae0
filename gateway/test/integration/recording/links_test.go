//go:build e2e

package recording_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

type recordingLink struct {
	ID, Recording, Secret, URL string
	Created, Expires           time.Time
}

func linksPath(id string) string { return "/v1/recordings/" + id + "/links" }

func createLink(a fixture.RecordingClient, id, body string) recordingLink {
	a.T.Helper()
	return fixture.Decode[recordingLink](a.T, a.Do(201, "POST", linksPath(id), body))
}

func expiringIn(d time.Duration) string {
	return fmt.Sprintf(`{"expires":%q}`, time.Now().Add(d).Format(time.RFC3339))
}

func (l recordingLink) open(t *testing.T, n fixture.Node, status int) fixture.Response {
	t.Helper()
	return fixture.RecordingClient{T: t, Node: n, Token: l.Secret}.Do(status, "GET", "/v1/recordings/"+l.Recording+"/shared", "")
}

// play downloads the first part with only the link, and returns its signed path.
func (l recordingLink) play(t *testing.T, n fixture.Node) (signed string) {
	t.Helper()
	url := fixture.Decode[fixture.RecordingJSON](t, l.open(t, n, 200)).Parts[0].URL
	signed = url[strings.Index(url, "/v1/"):]
	if got := (fixture.RecordingClient{T: t, Node: n}).Do(200, "GET", signed, "").Body; got != fixture.SeededMedia {
		t.Errorf("got the file %q, want %q", got, fixture.SeededMedia)
	}
	return signed
}

// wantEnded requires that neither the link nor a URL that it handed out works.
func (l recordingLink) wantEnded(t *testing.T, n fixture.Node, signed string) {
	t.Helper()
	l.open(t, n, 404)
	fixture.RecordingClient{T: t, Node: n}.Do(401, "GET", signed, "")
}

// startWithRecordings starts a node whose room "demo" has two recordings.
func startWithRecordings(t *testing.T) (b fixture.Room, first, second string) {
	t.Helper()
	dir := t.TempDir()
	first, second = fixture.SeedRecording(t, dir, "n1", 0), fixture.SeedRecording(t, dir, "n1", 1)
	return fixture.StartRoom(t, fixture.WithRecording, func(c *gateway.Config) { c.RecordDir = dir }), first, second
}

func TestRecordingLinkAccess(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b, id, other := startWithRecordings(t)
		as := func(token string) fixture.RecordingClient {
			return fixture.RecordingClient{T: t, Node: b.Node, Token: token}
		}
		host := as(fixture.Mint(t, fixture.ClaimsWith("host", "demo", auth.Record)))
		link := createLink(host, id, `{"name":"Guests"}`)
		if want := b.Node.URL() + "/recordings/demo?play=" + id + "#link=" + link.Secret; link.URL != want || link.Expires.Sub(link.Created).Round(time.Minute) != 7*24*time.Hour {
			t.Errorf("got %+v, want %s for a week", link, want)
		}
		b.Call("not-found", "GET", "/play/"+link.Secret, "", "")
		_, random, _ := strings.Cut(link.Secret, ".")
		if got := host.Do(200, "GET", linksPath(id), "").Body; !strings.Contains(got, "Guests") || strings.Contains(got, random) {
			t.Errorf("got the list %s, want the link without its secret", got)
		}

		guest, tenant := b.Join("", b.Invite(`{}`).As("guest")), fixture.Mint(t, fixture.ClaimsWith("eve", "acme-*", auth.All))
		for token, status := range map[string]int{"": 401, link.Secret: 401, guest: 403, tokenOf(t, "ann"): 403, tenant: 404} {
			as(token).Do(status, "POST", linksPath(id), "{}")
			as(token).Do(status, "GET", linksPath(id), "")
			as(token).Do(status, "DELETE", linksPath(id)+"/"+link.ID, "")
			as(token).Do(status, "DELETE", "/v1/recordings/"+id, "")
		}
		for _, secret := range []string{"", guest, tenant, link.ID, link.ID + ".", link.Secret + "A"} {
			recordingLink{Recording: id, Secret: secret}.open(t, b.Node, 404)
		}
		signed := link.play(t, b.Node)
		recordingLink{Recording: other, Secret: link.Secret}.wantEnded(t, b.Node, strings.Replace(signed, id, other, 1))
		host.Do(404, "DELETE", linksPath(other)+"/"+link.ID, "")
		_, query, _ := strings.Cut(signed, "?")
		as("").Do(401, "DELETE", "/v1/recordings/"+id+"?"+query, "")
		as("").Do(401, "POST", linksPath(id)+"?"+query, "{}")
	})
}

func TestRecordingLinkEnds(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b, id, _ := startWithRecordings(t)
		a := recorderOn(t, b.Node)
		revoked, short, last := createLink(a, id, ""), createLink(a, id, expiringIn(10*time.Second)), createLink(a, id, "")
		a.Do(204, "DELETE", "/v1/rooms/demo", "") // links outlast the room

		signed := revoked.play(t, b.Node)
		a.Do(204, "DELETE", linksPath(id)+"/"+revoked.ID, "")
		revoked.wantEnded(t, b.Node, signed)

		time.Sleep(time.Until(short.Expires) - time.Second)
		signed = short.play(t, b.Node)
		time.Sleep(time.Second)
		short.wantEnded(t, b.Node, signed)

		signed = last.play(t, b.Node)
		a.Do(204, "DELETE", "/v1/recordings/"+id, "")
		time.Sleep(time.Second)
		last.wantEnded(t, b.Node, signed)
		a.Do(404, "GET", linksPath(id), "")
	})
}

func TestRecordingLinkLimits(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		b, id, other := startWithRecordings(t)
		host := fixture.Mint(t, fixture.ClaimsWith("host", "demo", auth.Record))
		for _, body := range []string{expiringIn(-time.Second), expiringIn(367 * 24 * time.Hour), `{"name":"` + strings.Repeat("x", 129) + `"}`} {
			b.Call("field-invalid", "POST", linksPath(id), host, body)
		}
		for range 100 {
			b.Call("", "POST", linksPath(id), host, "{}")
		}
		b.Call("too-many-links", "POST", linksPath(id), host, "{}")
		b.Call("", "POST", linksPath(other), host, "{}")
		b.Node.SetRegistryQuota(4 << 10)
		b.Call("registry-quota", "POST", linksPath(other), host, "{}")
	})
}

func TestRecordingLinkInACluster(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) {
		dir := t.TempDir()
		id := fixture.SeedRecording(t, dir, "n3", 0)
		var holder gateway.Config
		nodes := fixture.StartNodes(t, 3, fixture.WithRecording, fixture.WithKeys(t), func(c *gateway.Config) {
			if c.Node == "n3" {
				c.RecordDir = dir
				holder = *c
			}
		})
		a := recorderOn(t, nodes[1])
		kept, revoked := createLink(a, id, ""), createLink(a, id, "")
		var signed string
		for _, n := range nodes {
			signed = revoked.play(t, n)
		}

		if err := nodes[2].Stop(); err != nil {
			t.Fatal(err)
		}
		a.Do(200, "GET", linksPath(id), "")
		a.Do(204, "DELETE", linksPath(id)+"/"+revoked.ID, "")
		nodes[2] = fixture.AsNode(gatewaytest.Run(t, holder, slog.New(slog.DiscardHandler)))
		nodes[2].WaitReady(t)
		time.Sleep(5 * time.Second)
		for _, n := range nodes {
			kept.play(t, n)
			revoked.wantEnded(t, n, signed)
		}
	})
}
