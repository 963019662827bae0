package cluster_test

// Nodes of a stale-copy case.
const (
	onLeader = iota
	onFollower
)

// staleStep is a request. In its fields, $room stands for a name that only its case uses, and
// $id, $ticket and $etag for the latest such value in a response. The methods STREAM and
// PUBLISH open an event stream and start a publisher.
type staleStep struct {
	at          int
	request     string // METHOD PATH
	body        string
	as          string // see staleRun.token
	header      []string
	status      int    // 0 for any success
	has, hasNot string // text in the response
	ignored     bool   // the response sets no $ value
}

// staleCase sends a request to a node that has missed some changes.
type staleCase struct {
	route, name string
	before      []staleStep // known to both nodes
	missed      []staleStep // held back from the follower
	send        staleStep
	then        []staleStep // show that the change was made
	// alone is the status without a quorum; 0 for 503.
	alone int
	// thenAlone shows the effect that the request has even so.
	thenAlone []staleStep
}

func leaderGets(request, body string) staleStep {
	return staleStep{at: onLeader, request: request, body: body}
}

func followerGets(request, body string, status int) staleStep {
	return staleStep{at: onFollower, request: request, body: body, status: status}
}

func (s staleStep) by(caller string) staleStep { s.as = caller; return s }

func (s staleStep) with(header ...string) staleStep { s.header = header; return s }

func (s staleStep) showing(text string) staleStep { s.has = text; return s }

func (s staleStep) without(text string) staleStep { s.hasNot = text; return s }

func (s staleStep) unseen() staleStep { s.ignored = true; return s }

func (s staleStep) giving(status int) staleStep { s.status = status; return s }

// registryFree lists the routes that have a body or an effect, but do not change the registry.
// They must not wait for the leader.
var registryFree = []string{
	"PATCH /s/:session", "DELETE /s/:session", "POST /s/:session/refresh", "POST /s/:session/stats",
	"POST /s/:session/events", "DELETE /s/:session/events/:stream", "POST /s/:session/layer", "DELETE /s/:session/layer",
	"PATCH /v1/rooms/:room/me", "DELETE /v1/rooms/:room/me", "DELETE /v1/rooms/:room/participants/:participant/hand",
	"POST /v1/rooms/:room/hls/stats", "POST /v1/rooms/:room/direct/stats", "POST /v1/rooms/:room/direct/reports",
	"POST /v1/webhooks/dead/:letter/replay", "POST /v1/webhooks/replay", "POST /v1/webhooks/test",
	"POST /v1/recordings/:recording/composite",
}

func staleCases() []staleCase {
	type steps = []staleStep
	const room = "/v1/rooms/$room"
	var (
		createWith = func(fields string) staleStep { return leaderGets("POST /v1/rooms", `{"name":"$room"`+fields+`}`) }
		create     = createWith("")
		patch      = func(body string) staleStep { return leaderGets("PATCH "+room, body) }
		remove     = leaderGets("DELETE "+room, "")
		get        = leaderGets("GET "+room, "")
		offer      = leaderGets("POST /whip/$room/main", "")
		publish    = leaderGets("PUBLISH $room/main", "")
		ownHere    = followerGets("STREAM "+room+"/events", "", 0)
		ownThere   = leaderGets("STREAM "+room+"/events?participant_key=0123456789abcdef", "")
		revoke     = leaderGets("POST /v1/revocations", `{"identity":"$room"}`)
		online     = leaderGets("STREAM /v1/me/events", "").by("bob")
		ring       = leaderGets("POST /v1/calls", `{"to":["bob-$room"]}`).by("ann")
		accept     = leaderGets("POST /v1/calls/$id/accept", "").by("bob")
		isMuted    = followerGets("GET "+room+"/publications/main", "", 200).showing(`"video":true`)
		record     = leaderGets("POST "+room+"/recordings", "{}")

		// Without viewers and publishers, these do not connect.
		source      = leaderGets("PUT "+room+"/sources/a", `{"url":"rtsp://127.0.0.1/a","on_demand":true}`)
		destination = leaderGets("PUT "+room+"/destinations/a", `{"url":"rtmp://127.0.0.1/a"}`)
	)
	cases := []staleCase{
		{route: "POST /v1/rooms", name: "deleted", before: steps{create}, missed: steps{remove}, send: followerGets("POST /v1/rooms", `{"name":"$room"}`, 201), then: steps{get}},
		{route: "POST /v1/rooms", name: "taken", missed: steps{create}, send: followerGets("POST /v1/rooms", `{"name":"$room"}`, 409)},
		{
			route: "POST /v1/rooms", name: "replayed", missed: steps{create.with("Idempotency-Key", "$room")},
			send: followerGets("POST /v1/rooms", `{"name":"$room"}`, 201).with("Idempotency-Key", "$room").showing("Idempotency-Replayed"),
		},

		{route: "PATCH /v1/rooms/:room", name: "new", missed: steps{create}, send: followerGets("PATCH "+room, `{"locked":true}`, 200), then: steps{get.showing(`"locked":true`)}},
		{route: "PATCH /v1/rooms/:room", name: "deleted", before: steps{create}, missed: steps{remove}, send: followerGets("PATCH "+room, `{"locked":false}`, 404)},
		{route: "PATCH /v1/rooms/:room", name: "implicit", missed: steps{publish}, send: followerGets("PATCH "+room, `{"locked":true}`, 200)},
		{
			route: "PATCH /v1/rooms/:room", name: "current ETag", before: steps{create}, missed: steps{patch(`{"wait":true}`)},
			send: followerGets("PATCH "+room, `{"locked":true}`, 200).with("If-Match", "$etag"), then: steps{get.showing(`"locked":true`)},
		},
		{
			route: "PATCH /v1/rooms/:room", name: "old ETag", before: steps{create}, missed: steps{patch(`{"wait":true}`).unseen()},
			send: followerGets("PATCH "+room, `{"wait":false}`, 412).with("If-Match", "$etag"),
		},
		{
			route: "PATCH /v1/rooms/:room", name: "password", before: steps{createWith(`,"password":"first secret"`)}, missed: steps{patch(`{"password":"second secret"}`)},
			send: followerGets("PATCH "+room, `{"password":"first secret"}`, 200),
			then: steps{leaderGets("POST "+room+"/join", `{"identity":"ann","password":"first secret"}`).by("nobody")},
		},
		{
			route: "PATCH /v1/rooms/:room", name: "proxied to the owner", before: steps{create, ownHere},
			missed: steps{leaderGets("POST /v1/revocations", `{"identity":"admin-$room"}`)}, send: patch("{}").by("admin").giving(401),
		},
		{
			route: "PATCH /v1/rooms/:room", name: "proxied to the former owner", before: steps{create, ownThere},
			missed: steps{leaderGets("POST "+room+"/move", `{"to":"n2"}`)}, send: patch(`{"locked":true}`).giving(200),
		},

		{route: "DELETE /v1/rooms/:room", name: "new", missed: steps{create}, send: followerGets("DELETE "+room, "", 204), then: steps{get.giving(404)}},
		{route: "DELETE /v1/rooms/:room", name: "implicit", missed: steps{publish}, send: followerGets("DELETE "+room, "", 204), then: steps{get.giving(404)}},
		{
			route: "DELETE /v1/rooms/:room", name: "proxied to the owner", before: steps{ownHere}, missed: steps{create},
			send: remove.giving(204), then: steps{get.giving(404)},
		},
		{
			route: "DELETE /v1/rooms/:room", name: "current ETag", before: steps{create}, missed: steps{patch(`{"wait":true}`)},
			send: followerGets("DELETE "+room, "", 204).with("If-Match", "$etag"), then: steps{get.giving(404)},
		},
		{
			route: "DELETE /v1/rooms/:room/dvr", name: "turned on", before: steps{createWith(`,"hls":true`)}, missed: steps{patch(`{"dvr":{}}`)},
			send: followerGets("DELETE "+room+"/dvr", "", 204),
		},
		{
			route: "DELETE /v1/rooms/:room/dvr", name: "turned off", before: steps{createWith(`,"hls":true,"dvr":{}`)}, missed: steps{patch(`{"dvr":null}`)},
			send: followerGets("DELETE "+room+"/dvr", "", 404), then: steps{get.showing(`"dvr":null`)},
		},
		{route: "POST /v1/rooms/:room/dvr/adopt", missed: steps{create}, send: followerGets("POST "+room+"/dvr/adopt", "", 404).showing("no orphaned")},
		{route: "DELETE /v1/rooms/:room/dvr/orphans", missed: steps{create}, send: followerGets("DELETE "+room+"/dvr/orphans", "", 404)},
		{route: "POST /v1/storage/adopt", missed: steps{create}, send: followerGets("POST /v1/storage/adopt", "", 404)},
		{route: "POST /v1/rooms/:room/end", missed: steps{create}, send: followerGets("POST "+room+"/end", "", 204)},

		{
			route: "POST /v1/rooms/:room/keys", missed: steps{create},
			send: followerGets("POST "+room+"/keys", "{}", 201), then: steps{leaderGets("GET "+room+"/keys", "").showing("$id")},
		},
		{route: "POST /v1/rooms/:room/keys", name: "deleted", before: steps{create}, missed: steps{remove}, send: followerGets("POST "+room+"/keys", "{}", 404)},
		{
			route: "DELETE /v1/rooms/:room/keys/:id", missed: steps{create, leaderGets("POST "+room+"/keys", "{}")},
			send: followerGets("DELETE "+room+"/keys/$id", "", 204), then: steps{leaderGets("GET "+room+"/keys", "").without("$id")},
		},
		{
			route: "POST /v1/rooms/:room/invites", before: steps{createWith(`,"guests":["subscribe"]`)}, missed: steps{patch(`{"guests":["publish","subscribe"]}`)},
			send: followerGets("POST "+room+"/invites", `{"grants":["publish"]}`, 201), then: steps{leaderGets("GET "+room+"/invites", "").showing("$id")},
		},
		{
			route: "DELETE /v1/rooms/:room/invites/:id", missed: steps{leaderGets("POST "+room+"/invites", "{}")},
			send: followerGets("DELETE "+room+"/invites/$id", "", 204), then: steps{leaderGets("GET "+room+"/invites", "").without("$id")},
		},
		{
			route: "POST /v1/revocations", name: "by a revoked caller", missed: steps{leaderGets("POST /v1/revocations", `{"identity":"admin-$room"}`)},
			send: followerGets("POST /v1/revocations", `{"identity":"other"}`, 401).by("admin"),
		},
		{
			route: "POST /v1/revocations", name: "by a caller that is no longer revoked",
			before: steps{leaderGets("POST /v1/revocations", `{"identity":"admin-$room"}`)}, missed: steps{leaderGets("DELETE /v1/revocations/$id", "")},
			send: followerGets("POST /v1/revocations", `{"identity":"other"}`, 201).by("admin"), alone: 401,
		},
		{
			route: "POST /v1/revocations", name: "replayed", missed: steps{revoke.with("Idempotency-Key", "$room")},
			send: followerGets("POST /v1/revocations", revoke.body, 201).with("Idempotency-Key", "$room").showing("$id"),
		},
		{
			route: "DELETE /v1/revocations/:id", missed: steps{revoke}, send: followerGets("DELETE /v1/revocations/$id", "", 204),
			then: steps{leaderGets("GET /v1/revocations", "").without(`"$id"`)},
		},

		{route: "PUT /v1/rooms/:room/sources/:publication", missed: steps{create}, send: followerGets(source.request, source.body, 201), then: steps{leaderGets("GET "+room+"/sources/a", "")}},
		{route: "PUT /v1/rooms/:room/sources/:publication", name: "deleted", before: steps{create, source}, missed: steps{leaderGets("DELETE "+room+"/sources/a", "")}, send: followerGets(source.request, source.body, 201)},
		{route: "PATCH /v1/rooms/:room/sources/:publication", missed: steps{create, source}, send: followerGets("PATCH "+room+"/sources/a", `{"secret":"s"}`, 200)},
		{route: "PATCH /v1/rooms/:room/sources/:publication", name: "deleted", before: steps{create, source}, missed: steps{leaderGets("DELETE "+room+"/sources/a", "")}, send: followerGets("PATCH "+room+"/sources/a", `{"secret":"s"}`, 404)},
		{route: "PUT /v1/rooms/:room/sources/:publication", name: "encrypted", before: steps{create}, missed: steps{patch(`{"e2ee":true}`)}, send: followerGets(source.request, source.body, 409)},
		{route: "PATCH /v1/rooms/:room", name: "new source", before: steps{create}, missed: steps{source}, send: followerGets("PATCH "+room, `{"e2ee":true}`, 409)},
		{
			route: "DELETE /v1/rooms/:room/sources/:publication", missed: steps{create, source},
			send: followerGets("DELETE "+room+"/sources/a", "", 204), then: steps{leaderGets("GET "+room+"/sources/a", "").giving(404)},
		},
		{route: "PUT /v1/rooms/:room/destinations/:name", missed: steps{create}, send: followerGets(destination.request, destination.body, 201), then: steps{leaderGets("GET "+room+"/destinations/a", "")}},
		{route: "PUT /v1/rooms/:room/destinations/:name", name: "deleted", before: steps{create, destination}, missed: steps{leaderGets("DELETE "+room+"/destinations/a", "")}, send: followerGets(destination.request, destination.body, 201)},
		{route: "PATCH /v1/rooms/:room/destinations/:name", missed: steps{create, destination}, send: followerGets("PATCH "+room+"/destinations/a", `{"secret":"s"}`, 200)},
		{route: "PATCH /v1/rooms/:room/destinations/:name", name: "deleted", before: steps{create, destination}, missed: steps{leaderGets("DELETE "+room+"/destinations/a", "")}, send: followerGets("PATCH "+room+"/destinations/a", `{"secret":"s"}`, 404)},
		{route: "PUT /v1/rooms/:room/destinations/:name", name: "encrypted", before: steps{create}, missed: steps{patch(`{"e2ee":true}`)}, send: followerGets(destination.request, destination.body, 409)},
		{route: "PATCH /v1/rooms/:room", name: "new destination", before: steps{create}, missed: steps{destination}, send: followerGets("PATCH "+room, `{"e2ee":true}`, 409)},
		{
			route: "DELETE /v1/rooms/:room/destinations/:name", missed: steps{create, destination},
			send: followerGets("DELETE "+room+"/destinations/a", "", 204), then: steps{leaderGets("GET "+room+"/destinations/a", "").giving(404)},
		},

		// A join stores at most a signing key, and continues without a quorum.
		{
			route: "POST /v1/rooms/:room/join", before: steps{create, leaderGets("POST "+room+"/join", "{}").by("guest")}, missed: steps{patch(`{"locked":true}`)},
			send: followerGets("POST "+room+"/join", "{}", 403).by("guest"), alone: 201,
		},
		{
			route: "POST /v1/rooms/:room/join", name: "new password", before: steps{create}, missed: steps{patch(`{"password":"first secret"}`)},
			send: followerGets("POST "+room+"/join", `{"identity":"ann","password":"first secret"}`, 201).by("nobody"), alone: 403,
		},
		{
			route: "POST /v1/rooms/:room/join", name: "new member", before: steps{create}, missed: steps{patch(`{"members":["ann"],"member_proof":"name"}`)},
			send: followerGets("POST "+room+"/join", `{"identity":"ann"}`, 201).by("nobody"), alone: 403,
		},
		{
			route:  "POST /v1/rooms/:room/join/wait",
			before: steps{createWith(`,"waiting_room":true`), leaderGets("POST "+room+"/join", "{}").by("guest").giving(202)},
			missed: steps{patch(`{"waiting_room":false}`)}, send: followerGets("POST "+room+"/join/wait", "", 201).by("$ticket"),
		},
		{route: "POST /v1/rooms/:room/waiting/admit", before: steps{ownHere}, missed: steps{create}, send: followerGets("POST "+room+"/waiting/admit", `{"ids":["none"]}`, 404)},
		{route: "POST /v1/rooms/:room/waiting/deny", before: steps{ownHere}, missed: steps{create}, send: followerGets("POST "+room+"/waiting/deny", `{"ids":["none"]}`, 404)},

		{route: "POST /v1/rooms/:room/mute", missed: steps{create}, send: followerGets("POST "+room+"/mute", `{"audio":true}`, 204)},
		{
			route: "DELETE /v1/rooms/:room/participants/:participant", missed: steps{ownThere.by("guest"), leaderGets("GET "+room+"/participants", "")},
			send: followerGets("DELETE "+room+"/participants/$id", "", 204), then: steps{leaderGets("GET "+room+"/participants", "").without("$id")},
		},
		{
			route: "DELETE /v1/rooms/:room/sessions/:session", name: "by a revoked caller",
			before:    steps{followerGets("POST /whip/$room", "", 201).by("guest"), followerGets("GET "+room+"/sessions", "", 200)},
			missed:    steps{leaderGets("POST /v1/revocations", `{"identity":"admin-$room"}`).unseen()},
			send:      followerGets("DELETE "+room+"/sessions/$id", "", 401).by("admin"),
			thenAlone: steps{followerGets("GET "+room+"/sessions?state=ended", "", 200).showing(`"kicked"`)},
		},
		{
			route: "PATCH /v1/rooms/:room/publications/:publication", name: "new room", missed: steps{publish},
			send: followerGets("PATCH "+room+"/publications/main", `{"program":true}`, 200), then: steps{get.showing(`"program":"main"`)},
		},
		{
			route: "PATCH /v1/rooms/:room/publications/:publication", name: "program",
			before: steps{followerGets("PUBLISH $room/main", "", 0)}, missed: steps{createWith(`,"program":"main"`)},
			send: followerGets("PATCH "+room+"/publications/main", `{"program":false}`, 200).unseen(),
			then: steps{patch("{}").with("If-Match", "$etag").giving(412)},
		},
		{
			route: "PATCH /v1/rooms/:room/publications/:publication", name: "mute", before: steps{followerGets("PUBLISH $room/main", "", 0)}, missed: steps{create},
			send:      followerGets("PATCH "+room+"/publications/main", `{"muted":{"video":true}}`, 200).showing(`"video":true`),
			thenAlone: steps{isMuted},
		},
		{
			route: "PATCH /v1/rooms/:room/publications/:publication", name: "mute in a created room", before: steps{create, followerGets("PUBLISH $room/main", "", 0)},
			send: followerGets("PATCH "+room+"/publications/main", `{"muted":{"video":true}}`, 200), thenAlone: steps{isMuted},
		},
		{
			route: "POST /v1/rooms/:room/mute", name: "live", before: steps{create, followerGets("PUBLISH $room/main", "", 0)},
			send: followerGets("POST "+room+"/mute", `{"video":true}`, 204), thenAlone: steps{isMuted},
		},

		{route: "POST /v1/rooms/:room/recordings", missed: steps{publish}, send: followerGets("POST "+room+"/recordings", "{}", 201)},
		{
			route: "POST /v1/rooms/:room/recordings", name: "shared", missed: steps{publish},
			send: followerGets("POST "+room+"/recordings", `{"share":true}`, 201).showing(`"share":true`),
		},
		{
			route: "GET /v1/me/recordings/:recording", missed: steps{publish, leaderGets("POST "+room+"/recordings", `{"share":true}`)},
			send: followerGets("GET /v1/me/recordings/$id", "", 200).showing("$id"),
		},
		{
			route: "POST /v1/recordings/:recording/links", missed: steps{publish, record},
			send: followerGets("POST /v1/recordings/$id/links", "{}", 201), then: steps{leaderGets("GET /v1/recordings/$recording/links", "").showing("$id")},
		},
		{
			route: "DELETE /v1/recordings/:recording/links/:id", missed: steps{publish, record, leaderGets("POST /v1/recordings/$id/links", "{}")},
			send: followerGets("DELETE /v1/recordings/$recording/links/$id", "", 204), then: steps{leaderGets("GET /v1/recordings/$recording/links", "").without("$id")},
		},
		{
			route: "GET /v1/recordings/:recording/shared", missed: steps{publish, record, leaderGets("POST /v1/recordings/$id/links", "{}")},
			send: followerGets("GET /v1/recordings/$recording/shared", "", 200).by("$secret"),
		},
		{route: "POST /v1/recordings/:recording/stop", missed: steps{publish, record}, send: followerGets("POST /v1/recordings/$id/stop", "", 200)},
		{
			route: "DELETE /v1/recordings/:recording", missed: steps{publish, record, leaderGets("POST /v1/recordings/$id/stop", "")},
			send: followerGets("DELETE /v1/recordings/$id", "", 204),
		},

		{
			route: "POST /v1/calls", before: steps{online}, missed: steps{ring.with("Idempotency-Key", "$room")},
			send: followerGets(ring.request, ring.body, 201).by("ann").with("Idempotency-Key", "$room").showing("$id"),
		},
		{route: "POST /v1/calls/:call/accept", missed: steps{online, ring}, send: followerGets("POST /v1/calls/$id/accept", "", 201).by("bob")},
		{route: "POST /v1/calls/:call/join", missed: steps{online, ring, accept}, send: followerGets("POST /v1/calls/$id/join", "", 201).by("ann")},
		{route: "POST /v1/calls/:call/decline", missed: steps{online, ring}, send: followerGets("POST /v1/calls/$id/decline", "", 200).by("bob").showing("declined")},
		{route: "POST /v1/calls/:call/cancel", missed: steps{online, ring}, send: followerGets("POST /v1/calls/$id/cancel", "", 200).by("ann").showing("cancel")},
		{route: "POST /v1/calls/:call/hangup", missed: steps{online, ring, accept}, send: followerGets("POST /v1/calls/$id/hangup", "", 200).by("ann").showing("ended")},

		{route: "POST /v1/rooms/:room/messages", name: "new room", missed: steps{ownThere}, send: followerGets("POST "+room+"/messages", `{"text":"hello"}`, 201), then: steps{leaderGets("GET "+room+"/messages", "").showing("hello")}},
		{route: "POST /v1/rooms/:room/messages", name: "own room", before: steps{ownHere}, missed: steps{create}, send: followerGets("POST "+room+"/messages", `{"text":"hello"}`, 201), alone: 201},
		{route: "POST /v1/rooms/:room/move", missed: steps{ownThere}, send: followerGets("POST "+room+"/move", `{"to":"n2"}`, 200).showing(`"owner":"n2"`)},
		{route: "POST /v1/cluster/transfer", send: followerGets("POST /v1/cluster/transfer", `{"to":"n1"}`, 200)},
		{route: "DELETE /v1/nodes/:node", send: followerGets("DELETE /v1/nodes/n9", "", 404)},
		{route: "POST /v1/nodes/:node/drain", send: followerGets("POST /v1/nodes/n9/drain", "{}", 404)},
		{route: "POST /v1/nodes/:node/undrain", send: followerGets("POST /v1/nodes/n2/undrain", "", 200)},
	}
	for route, path := range map[string]string{"/:room": "/$room", "/:room/:publication": "/$room/other"} {
		const onOwner = "/s/n1."
		cases = append(cases,
			staleCase{route: "POST /whip" + route, missed: steps{offer}, send: followerGets("POST /whip"+path, "", 201).showing(onOwner)},
			staleCase{route: "POST /whep" + route, before: steps{createWith(`,"wait":true`)}, missed: steps{offer}, send: followerGets("POST /whep"+path, "", 201).showing(onOwner)},
		)
	}
	// The follower's copy already has the value that the request asks for.
	for _, f := range []struct{ field, old, changed string }{
		{"public", "false", "true"},
		{"locked", "true", "false"},
		{"waiting_room", "true", "false"},
		{"hls", "false", "true"},
		{"members", `["ann"]`, `["eve"]`},
		{"program", `"one"`, `"two"`},
		{"max_viewers", "5", "6"},
		{"mix", "null", "{}"},
	} {
		old, changed := `"`+f.field+`":`+f.old, `"`+f.field+`":`+f.changed
		cases = append(cases, staleCase{
			route: "PATCH /v1/rooms/:room", name: f.field, before: steps{createWith("," + old)}, missed: steps{patch("{" + changed + "}")},
			send: followerGets("PATCH "+room, "{"+old+"}", 200), then: steps{get.showing(old)},
		})
	}
	return cases
}
