//go:build e2e && linux && !race

package greedy_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/access"
)

func TestSharedRecordings(t *testing.T) {
	sharing := output{name: "shared recordings", attach: shareRecordings, outlivesPublisher: true}
	run(t, scenario{credential: tenant, way: rtmpWay("RTMP", false), stage: live, size: fast, output: sharing})
}

// shareRecordings fills the first room with more participants than a recording keeps, under the
// longest identities. It then makes as many shared recordings of it as one phase allows.
func shareRecordings(c *caller) {
	const participants = 300
	room := "/v1/rooms/" + c.rooms[0]
	var tokens []string
	for i := range participants {
		tokens = append(tokens, mint(c.t, fmt.Sprintf("%0*d", access.MaxIdentity, i), c.rooms[0]))
	}
	c.open(participants, func(_ context.Context, i int) error {
		url := c.node.URL + room + "/events?participant_key=" + strings.Repeat("k", 16)
		req, err := http.NewRequestWithContext(c.ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		req.Header.Set("Authorization", "Bearer "+tokens[i])
		resp, err := c.owner.http.Do(req)
		if err != nil {
			return err
		}
		c.keep(resp.Body)
		return response{status: resp.StatusCode}.err()
	})
	c.awaitMetric("sluice_publications")
	phase, cancel := c.phase()
	defer cancel()
	for count := 0; count == 0 || phase.Err() == nil; count++ {
		id := decode[struct{ ID string }](c.t, c.owner.must(c.t, "POST", room+"/recordings", `{"share":true}`)).ID
		for count == 0 && decode[struct{ Bytes int }](c.t, c.owner.must(c.t, "GET", "/v1/recordings/"+id, "")).Bytes == 0 {
			time.Sleep(50 * time.Millisecond)
		}
		c.owner.must(c.t, "POST", "/v1/recordings/"+id+"/stop", "")
	}
	c.awaitMetric("sluice_recordings_notices")
	c.t.Logf("%v notices", c.node.metrics(c.t).sum("sluice_recordings_notices"))
}
