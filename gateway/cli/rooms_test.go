package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// roomsOf returns a function that runs `sluice rooms` against url.
func roomsOf(t *testing.T, url string) func(line string, more ...string) result {
	t.Helper()
	return func(line string, more ...string) result {
		t.Helper()
		return sluice(t, slices.Concat([]string{"rooms", "--url", url}, strings.Fields(line), more)...)
	}
}

func decodeOutput[T any](t *testing.T, r result) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(r.stdout), &value); err != nil || r.status != 0 {
		t.Fatalf("got %+v, %v, want JSON", r, err)
	}
	return value
}

// joinStatus returns the status of a guest's request to join a room.
func joinStatus(t *testing.T, n *gatewaytest.Node, room, field, secret string) int {
	t.Helper()
	body, err := json.Marshal(map[string]string{"identity": "guest", field: secret})
	if err != nil {
		t.Fatal(err)
	}
	res, err := n.Client.Post(n.URL()+"/v1/rooms/"+room+"/join", "application/json", strings.NewReader(string(body)))
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	return res.StatusCode
}

func TestRoomFlagsCoverTheAPI(t *testing.T) {
	t.Parallel()
	doc, err := openapi3.NewLoader().LoadFromData(gatewaytest.OpenAPI(t))
	if err != nil {
		t.Fatal(err)
	}
	update, err := findPath(allCommands(t)[0], []string{"rooms", "update"})
	if err != nil {
		t.Fatal(err)
	}
	resettable := keywords(findFlag(update, "--reset").Value)
	for field, schema := range doc.Components.Schemas["roomChange"].Value.Properties {
		name := strings.ReplaceAll(field, "_", "-")
		if field == "name" || strings.HasPrefix(schema.Value.Description, "Read-only") {
			continue
		}
		flags := []string{"--" + name}
		if field == "password" {
			flags[0] += "-file"
		} else if len(schema.Value.Properties) > 0 {
			flags = nil
			for part := range schema.Value.Properties {
				flags = append(flags, strings.TrimSuffix("--"+name+"-"+part, "-keep")) // --dvr sets dvr.keep
			}
		}
		if slices.ContainsFunc(flags, func(f string) bool { return findFlag(update, f) == nil }) || !slices.Contains(resettable, name) {
			t.Errorf("the field %s has no flag, or cannot be reset", field)
		}
	}
	for field := range doc.Components.Schemas["room"].Value.Properties {
		name := strings.NewReplacer("_", "-", "protected", "password").Replace(field)
		if field != "urls" && field != "warnings" && !slices.ContainsFunc(roomView{}.fields(), func(row []string) bool { return row[0] == name }) {
			t.Errorf("show omits the field %s", field)
		}
	}
}

func TestRoomOutputSettings(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t)
	rooms := roomsOf(t, n.URL())
	rooms("create show --dvr 2h --dvr-viewers --reconnect-window 5m --captions en").expect(t, 0, "hls               yes\n", "dvr               2h\n",
		"dvr-viewers       yes\n", "reconnect-window  5m\n", "captions          en\n", "dvr-playlist      "+n.URL()+"/dvr/show/index.m3u8\n")
	rooms("update show --dvr 7d").expect(t, 0, "dvr               7d\n", "dvr-viewers       yes\n")
	rooms("update show --no-dvr-viewers --reconnect-window 90s").expect(t, 0, "dvr               7d\n", "dvr-viewers       no\n", "reconnect-window  90s\n")
	rooms("update show --reset dvr,reconnect-window,captions").expect(t, 0,
		"hls               yes\n", "dvr               -\n", "reconnect-window  30s\n", "captions          -\n")

	rooms("update show --dvr 90.5s").expect(t, 2, "--dvr: want whole seconds")
	rooms("update show --dvr-viewers --reset dvr").expect(t, 2, "both set and reset")
	for flags, want := range map[string]string{
		"--dvr 2h --no-hls": "hls", "--dvr 0s": "keep", "--dvr 32d": "keep", "--reconnect-window 0s": "reconnect_window", "--captions english": "captions",
	} {
		rooms("update show "+flags).expect(t, 1, want)
	}
}

func TestPasswordOfPublicRoomWarns(t *testing.T) {
	t.Parallel()
	rooms := roomsOf(t, gatewaytest.Start(t).URL())
	password := keyFile(t, "open sesame")
	for line, want := range map[string]bool{"create open --public --password-file": true, "create closed --password-file": false} {
		if got := rooms(line, password); got.status != 0 || strings.Contains(got.stderr, "--no-public") != want {
			t.Errorf("%s: got %+v, want a warning: %t", line, got, want)
		}
	}
}

func TestRoomSettings(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t)
	rooms := roomsOf(t, n.URL())
	const password = ` "pass" #1 ü`
	got := decodeOutput[roomView](t, rooms("create studio --json --wait --public true --conflict replace --max-publications 3 --max-viewers 1,000 --history -1 "+
		"--member-proof token --guests subscribe --record auto --program cam --transcode auto --hls --rtsp --latency smooth --backup spare --program-audio mic --direct auto --waiting-room", "--members", "Ann B;x,bob", "--password-file", keyFile(t, "\ufeff"+password+" \t\r\n  \r\n")))
	want := roomView{
		Name: "studio", Wait: true, Public: true, Conflict: "replace", MaxPublications: 3, MaxViewers: 1000, History: -1, MemberProof: "token",
		Guests: []auth.Grant{auth.Subscribe}, Record: "auto", Program: new("cam"), Members: []string{"Ann B;x", "bob"}, Protected: true,
		Transcode: "auto", HLS: true, RTSP: true, Latency: "smooth", Backup: new("spare"), ProgramAudio: new("mic"), Direct: "auto", WaitingRoom: true,
		ReconnectWindow: 30, Health: new("offline"), Created: got.Created, URLs: got.URLs, Warnings: got.Warnings,
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("create: got %+v, want %+v", got, want)
	}
	if status := joinStatus(t, n, "studio", "password", password); status != http.StatusAccepted {
		t.Errorf("join with the password: got %d, want 202 from the waiting room", status)
	}
	got = decodeOutput[roomView](t, rooms("update studio --json --locked --no-public --wait false --max-viewers 0 --members= --reset password,program"))
	want.Locked, want.Public, want.Wait, want.MaxViewers, want.Members, want.Protected, want.Program = true, false, false, 0, []string{}, false, nil
	want.Warnings = got.Warnings
	if !reflect.DeepEqual(got, want) {
		t.Errorf("update: got %+v, want %+v", got, want)
	}
	rooms("show studio").expect(t, 0, "locked            yes\n", "history           none\n", "whip              "+n.URL()+"/whip/studio\n")
	rooms("update studio --mix-layout pip --mix-sources cam,mic").expect(t, 0, "mix: pip of cam,mic, 720p\n", n.URL()+"/hls/studio/index.m3u8\n")
	rooms("ls").expect(t, 0, "studio  no    0             0        locked  auto")

	for line, want := range map[string]string{
		"update studio": "no setting", "update studio --wait --reset wait": "both set and reset", "update studio --reset name": "must be one of",
		"update studio --password-file=": "file name is empty", "update studio --password-file " + keyFile(t, "\n"): "password is empty",
		"update studio --password-file " + keyFile(t, "a\nb"): "one line", "ls --limit -1": "--limit",
		"kick studio ..": "must not be", "invite create studio --grants=": "--grants", "show studio --url ftp://127.0.0.1": "--url",
	} {
		rooms(line).expect(t, 2, want)
	}
	rooms("delete", "").expect(t, 2, "must not be empty")
	rooms("create studio").expect(t, 1, "exists", "sluice rooms update")
	rooms("create", "").expect(t, 1, "name must be")
	rooms("update studio --history 5000").expect(t, 1, "history must")
	rooms("update studio --guests=").expect(t, 1, "guests")
	rooms("rm studio").expect(t, 0, "room studio was deleted\n")
	rooms("show studio").expect(t, 1, "There is no such room.", "sluice rooms list")
	if generated := decodeOutput[roomView](t, rooms("create --json")); generated.Name == "" {
		t.Error("no name was generated")
	}
}

func TestRoomListPages(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t)
	api := &apiClient{URL: n.URL()}
	const count = pageSize + 2
	for i := range count {
		if _, err := api.call(t.Context(), http.MethodPost, "/v1/rooms", map[string]string{"name": fmt.Sprintf("r%03d", i)}); err != nil {
			t.Fatal(err)
		}
	}
	rooms := roomsOf(t, n.URL())
	if all := decodeOutput[listPage](t, rooms("list --json")); len(all.Items) != count || all.Next != nil {
		t.Errorf("got %d rooms and the cursor %v, want %d and none", len(all.Items), all.Next, count)
	}
	first := rooms(fmt.Sprint("list --limit ", count-1)).expect(t, 0, "\nr000 ", "\nr100 ")
	rest := rooms("list", regexp.MustCompile(`--cursor=\S+`).FindString(first.stderr)).expect(t, 0, "\nr101 ")
	if got := strings.Count(first.stdout+rest.stdout, "\nr"); got != count || rest.stderr != "" {
		t.Errorf("got %d rooms and %q, want %d", got, rest.stderr, count)
	}
}

// TestRoomSessions asks one node of a cluster about a session on another.
func TestRoomSessions(t *testing.T) {
	t.Parallel()
	nodes := gatewaytest.StartNodes(t, 2)
	rooms := roomsOf(t, nodes[1].URL())
	roomsOf(t, nodes[0].URL())("create demo").expect(t, 0)
	gatewaytest.Publish(t, nodes[0].URL(), "demo", 30, gatewaytest.Codecs()[0])
	var list struct{ Items []sessionView }
	gatewaytest.Eventually(t, "the other node lists the publisher", func() bool { // it learns of the room from the registry
		return json.Unmarshal([]byte(rooms("sessions demo --json").stdout), &list) == nil && len(list.Items) == 1
	})
	id := list.Items[0].ID
	rooms("sessions demo").expect(t, 0, id+"  publisher  main")
	rooms("kick demo", id).expect(t, 0, "was kicked")
	rooms("sessions demo --state ended").expect(t, 0, id, "kicked")
	rooms("kick demo", id).expect(t, 1, "There is no such session.")
}

func TestRoomInvites(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t, func(c *gateway.Config) { c.AuthTokenFile = keyFile(t, "admin-key-1 * all\n") })
	rooms := roomsOf(t, n.URL())
	token := []string{"--token-file", keyFile(t, "admin-key-1\n")}
	start := time.Now()
	invite := decodeOutput[inviteView](t, rooms("invite create demo --name Press --grants subscribe --ttl 2d --json", token...))
	if early := invite.Expires.Add(-48 * time.Hour); early.Before(start.Add(-time.Second)) || early.After(time.Now()) {
		t.Errorf("got the expiry %v, want two days from now", invite.Expires)
	}
	expires := timestamp(start.Add(time.Hour))
	rooms("update demo --guests publish,subscribe", token...).expect(t, 0)
	rooms("invite create demo --expires "+expires, token...).expect(t, 0, "/meet/demo#invite=", "publish,subscribe", expires)
	if out := rooms("invite create demo --grants subscribe", token...).stdout; !strings.Contains(out, "/play/") || strings.Contains(out, "/publish/") {
		t.Errorf("got %q for a viewer's invite, want a link to play and none to publish", out)
	}
	rooms("invite ls demo", token...).expect(t, 0, invite.ID+"  subscribe", "Press")
	if status := joinStatus(t, n, "demo", "invite", invite.Secret); status != http.StatusCreated {
		t.Errorf("join with the invite: got %d, want 201", status)
	}
	rooms("invite revoke demo "+invite.ID, token...).expect(t, 0, "was revoked")
	if status := joinStatus(t, n, "demo", "invite", invite.Secret); status != http.StatusForbidden {
		t.Errorf("join with the revoked invite: got %d, want 403", status)
	}
}

func TestClientCommandsReadTheToken(t *testing.T) {
	n := gatewaytest.Start(t, func(c *gateway.Config) { c.AuthTokenFile = keyFile(t, "admin-key-1 * all\nviewer-key-1 * subscribe\n") })
	t.Setenv("SLUICE_API_URL", n.URL())
	for _, args := range [][]string{{"cluster", "status"}, {"rooms", "ls"}} {
		t.Setenv("SLUICE_TOKEN", "")
		if r := sluice(t, args...).expect(t, 2, "Set SLUICE_TOKEN or pass --token-file"); strings.Contains(r.stderr, "OBS") {
			t.Errorf("got advice for encoders: %s", r.stderr)
		}
		t.Setenv("SLUICE_TOKEN", "admin-key-1\n")
		sluice(t, args...).expect(t, 0)
		sluice(t, append(args, "--token-file", keyFile(t, "viewer-key-1"))...).expect(t, 2, "`admin`", "from --token-file")
		t.Setenv("SLUICE_TOKEN", "wrong-key-1")
		sluice(t, args...).expect(t, 2, "from SLUICE_TOKEN")
	}
	file := keyFile(t, "admin-key-1")
	sluice(t, "conformance", "--whip", n.URL()+"/whip/{room}", "--only", "WHIP-POST-01", "--token-file", file).expect(t, 0)
	sluice(t, "bench", "--whip", n.URL()+"/whip/a", "--duration", "50ms", "--settle", "0", "--token-file", file).expect(t, 0)
}

func TestRoomsWithFaultyServers(t *testing.T) {
	t.Parallel()
	responding := func(body string) func(string, ...string) result {
		return roomsOf(t, serveHTTP(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }))
	}
	responding("<html>")("show a").expect(t, 2, "is --url a sluice node?")
	responding(`{}`)("ls").expect(t, 2, "is --url a sluice node?")
	responding(`{"items":[],"next":"same"}`)("ls").expect(t, 2, "not the next page")
	responding(`{"items":[{"name":"a"}],"unreachable":["n2"]}`)("ls").expect(t, 1, "\na ", "incomplete", "n2")

	const text = `"\u001b[2J\u202e\nforged\tcolumn"`
	forging := responding(`{"name":` + text + `,"urls":{` + text + `:"x"},"items":[{"name":` + text + `,"identity":` + text + `}]}`)
	for _, line := range []string{"ls", "show a", "sessions a", "invite ls a", "invite create a"} {
		forging(line).expect(t, 0, `\u001b[2J\u202e\u000aforged\u0009column`)
	}

	redirecting := serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/elsewhere" {
			http.Redirect(w, r, "/elsewhere", http.StatusMovedPermanently)
		}
	})
	roomsOf(t, redirecting)("delete a").expect(t, 2, "redirects")
	sluice(t, "cluster", "undrain", "a", "--url", redirecting).expect(t, 2, "redirects")
}
