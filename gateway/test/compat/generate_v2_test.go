//go:build e2e && linux && pin

package compat

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// startWithBlockedExports runs a node whose exports fail, so that their events stay in the
// outboxes: the webhook receiver is no broker, and a file takes the place of the store.
func (g *generator) startWithBlockedExports() {
	g.start("--kafka-brokers="+receiverAddress, "--analytics-store=store", "--analytics-store-interval=1s", "--record-ffmpeg="+gatewaytest.Tool(g.t, "ffmpeg"))
	gatewaytest.Eventually(g.t, "the store is a file", func() bool { // the node's first check may create the directory
		store := filepath.Join(g.dir, "store")
		return os.RemoveAll(store) == nil && os.WriteFile(store, nil, 0o600) == nil
	})
}

// addTables stores what needs registry version 2: the newer room settings, invites,
// mutes, the end of a call, and calls.
func (g *generator) addTables(room string) {
	api := "/v1/rooms/" + room
	g.call("POST", "/v1/rooms", adminKey, fmt.Sprintf(`{"name":"%s-show","public":true,"hls":true,"transcode":"auto","backup":"spare","program_audio":"host"}`, room))
	g.call("POST", "/v1/rooms", adminKey, fmt.Sprintf(`{"name":"%s-board","password":"pw-123456","members":["chair"],"member_proof":"token","waiting_room":true,"e2ee":true,"direct":"auto"}`, room))
	g.expect(room+": public", 422, request{"POST", "/whep/" + room + "-show", "", "not SDP"}, nil)
	g.expect(room+": waiting room", 202, request{"POST", api + "-board/join", "", `{"identity":"new","password":"pw-123456"}`}, nil)

	g.call("POST", "/v1/rooms", adminKey, fmt.Sprintf(`{"name":%q,"guests":["subscribe"]}`, room))
	redeem := func(invite object) request {
		return request{"POST", api + "/join", "", fmt.Sprintf(`{"identity":"guest","invite":%q}`, invite["secret"])}
	}
	tokenOf := func(invite object) string {
		return g.call("POST", api+"/join", "", redeem(invite).Body)["token"].(string)
	}
	kept, deleted := g.call("POST", api+"/invites", adminKey, `{"name":"Press"}`), g.call("POST", api+"/invites", adminKey, "{}")
	g.expect(room+": invite", 201, redeem(kept), object{"grants": []any{"subscribe"}})
	g.expect(room+": token of an invite", 200, request{"GET", api + "/messages", tokenOf(kept), ""}, nil)
	g.expect(room+": token of a deleted invite", 401, request{"GET", api + "/messages", tokenOf(deleted), ""}, nil)
	g.call("DELETE", api+"/invites/"+deleted["id"].(string), adminKey, "")
	g.expect(room+": deleted invite", 403, redeem(deleted), nil)
	g.expectUnchanged(api+"/invites", adminKey)

	g.addAdmissions(room + "-board")
	g.addMute(room + "-show")
	g.addCalls(room)
}

// addAdmissions admits one guest before the end of a call, which cancels that, and one after.
func (g *generator) addAdmissions(room string) {
	api := "/v1/rooms/" + room
	admit := func(identity string) request {
		ticket := g.call("POST", api+"/join", "", fmt.Sprintf(`{"identity":%q,"password":"pw-123456"}`, identity))["ticket"].(string)
		return request{"POST", "/whep/" + room, g.admit(room, identity, ticket), "not SDP"}
	}
	g.expect(room+": admitted to an ended call", 403, admit("early"), nil)
	g.call("POST", api+"/end", adminKey, "")
	time.Sleep(time.Second) // tokens state their time in seconds
	g.expect(room+": admitted", 422, admit("late"), nil)
}

// admit lets the holder of a waiting ticket into a room, and returns its room token.
func (g *generator) admit(room, identity, ticket string) string {
	api := "/v1/rooms/" + room
	var joined object
	var waiting sync.WaitGroup
	waiting.Go(func() { joined = g.call("POST", api+"/join/wait", ticket, "") })
	gatewaytest.Eventually(g.t, identity+" is admitted", func() bool {
		return strings.Contains(fmt.Sprint(g.call("POST", api+"/waiting/admit", adminKey, `{"all":true}`)), identity)
	})
	waiting.Wait()
	return joined["token"].(string)
}

// expectUnchanged expects a GET to keep its current response.
func (g *generator) expectUnchanged(path, token string) {
	g.expect(path, http.StatusOK, request{"GET", path, token, ""}, g.call("GET", path, token, ""))
}

// addMute mutes a publication, which stays muted for its next publisher.
func (g *generator) addMute(room string) {
	g.publish(room)
	g.call("PATCH", "/v1/rooms/"+room+"/publications/main", adminKey, `{"muted":{"audio":true}}`)
	g.want.Muted = append(g.want.Muted, room)
}

// addCalls stores an active and a canceled call.
func (g *generator) addCalls(prefix string) {
	token := func(identity string) string {
		return run(g.t, g.dir, g.program, "token", "--key-file=jwt-secret", "--call", "--room=*", "--identity="+identity)
	}
	ann, bob := token(prefix+"-ann"), token(prefix+"-bob")
	for _, step := range []struct{ action, token string }{{"cancel", ann}, {"accept", bob}} {
		call := "/v1/calls/" + g.call("POST", "/v1/calls", ann, fmt.Sprintf(`{"to":["%s-bob"],"data":{"topic":"<a>"}}`, prefix))["id"].(string)
		g.call("POST", call+"/"+step.action, step.token, "")
		g.expectUnchanged(call, bob)
	}
}

// compose records a room that has a viewer, and returns the ID of the composed recording.
func (g *generator) compose() string {
	id := g.record("composed")
	viewer := gatewaytest.ViewBy(g.t, g.node.URL, "composed", gatewaytest.Way{Token: streamKey}, gatewaytest.Codecs()...)
	time.Sleep(time.Second)
	viewer.Close(g.t)
	g.call("POST", "/v1/recordings/"+id+"/stop", adminKey, "")
	downloadRecording(g.t, g.node.URL, id)
	g.call("POST", "/v1/recordings/"+id+"/composite", adminKey, `{"layout":"grid"}`)
	testwait.Within(g.t, 5*time.Minute, "the recording is composed", func() bool {
		return g.call("GET", "/v1/recordings/"+id, adminKey, "")["composite"].(object)["state"] == "ready"
	})
	g.call("DELETE", "/v1/rooms/composed", adminKey, "")
	return id
}

// observeComposed adds the composed recording and the roll-ups of its room to g.want.
func (g *generator) observeComposed(id string) {
	path := "/v1/recordings/" + id
	composite := g.call("GET", path, adminKey, "")["composite"].(object)
	signed := request{"GET", strings.TrimPrefix(composite["url"].(string), publicURL), "", ""}
	delete(composite, "url")
	_, file := signed.send(g.t, g.node.URL)
	g.want.Digests = map[string]string{signed.Path: fmt.Sprintf("%x", sha256.Sum256(file))}
	g.want.Files = append(g.want.Files, exchange{path, request{"GET", path, adminKey, ""}, http.StatusOK, object{"composite": composite}})

	// A short range is counted from minutes, and a long one from days.
	for _, span := range []time.Duration{time.Hour, 30 * 24 * time.Hour} {
		path := fmt.Sprintf("/v1/analytics/summary?room=composed&by=protocol&from=%d&to=%d", g.want.Time.Add(-span).Unix(), g.want.Time.Unix())
		summary := g.call("GET", path, adminKey, "")
		if len(summary["items"].([]any)) == 0 {
			g.t.Errorf("%s is empty", path)
		}
		g.want.Files = append(g.want.Files, exchange{path, request{"GET", path, adminKey, ""}, http.StatusOK, object{"totals": summary["totals"], "items": summary["items"]}})
	}
}

// observeExports adds the events that the release exports from its outboxes to g.want.
func (g *generator) observeExports(release string) {
	g.dir = unpack(g.t, release)
	if left, err := os.ReadDir(filepath.Join(g.dir, "data", "parquet-outbox")); err != nil || len(left) < 2 {
		g.t.Fatalf("got %v, %v, want a queue and an unfinished batch", left, err)
	}
	all := collectExports(g.t, func(broker, store string) {
		g.start("--kafka-brokers="+broker, "--analytics-store="+store)
		must(g.t, g.node.Stop())
	})
	maps.DeleteFunc(all.Kafka, func(_ string, r kafkaRecord) bool {
		var event struct{ Time time.Time }
		must(g.t, json.Unmarshal([]byte(r.Value), &event))
		return event.Time.After(g.want.Time)
	})
	maps.DeleteFunc(all.Parquet, func(id string, _ any) bool { return all.Kafka[id] == kafkaRecord{} })
	if len(all.Kafka) == 0 || len(all.Parquet) == 0 {
		g.t.Fatalf("got %d Kafka records and %d Parquet rows, want some of each", len(all.Kafka), len(all.Parquet))
	}
	g.want.Exports = &all
}
