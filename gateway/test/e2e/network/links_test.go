//go:build e2e && long && linux

package network_test

import (
	"encoding/json"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/bench"
	"github.com/sluicemedia/sluice/internal/test/realtime"
)

// uplink is a node in one namespace and its clients in another.
type uplink struct {
	t              *testing.T
	lab            *gatewaytest.Lab
	server, client *gatewaytest.Namespace
	node           *gatewaytest.Binary
}

// newUplink starts a node with two shards. The command may begin with variables.
func newUplink(t *testing.T, command []string, flags ...string) *uplink {
	t.Helper()
	u := &uplink{t: t, lab: gatewaytest.NewLab(t)}
	u.server, u.client = u.lab.Namespace("server"), u.lab.Namespace("client")
	u.lab.Veth("wan", u.server, netip.MustParsePrefix("10.9.0.1/24"), u.client, netip.MustParsePrefix("10.9.0.2/24"))
	u.node = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{
		Host: "10.9.0.1", Namespace: u.server, Command: append([]string{"env", "GOMAXPROCS=2"}, command...), Flags: append(flags, "--open"),
	})
	return u
}

// buildWithSmallBuffer builds a node that has the send buffer of a host with the
// default net.core.wmem_max, which a namespace cannot change.
func buildWithSmallBuffer(t *testing.T) string {
	t.Helper()
	dir, source := t.TempDir(), filepath.Join(gatewaytest.Root(t), "internal/rtc/mux/socket.go")
	text, err := os.ReadFile(source)
	if err != nil {
		t.Fatal(err)
	}
	small := strings.Replace(string(text), "SetWriteBuffer(SocketBuffer)", "SetWriteBuffer(212992)", 1)
	if small == string(text) {
		t.Fatalf("%s does not set the send buffer", source)
	}
	overlay, err := json.Marshal(map[string]any{"Replace": map[string]string{source: harness.WriteFileIn(t, dir, "socket.go", []byte(small))}})
	if err != nil {
		t.Fatal(err)
	}
	// It is kept, so that later tests do not link again. Package realtime finds nodes by their name.
	program := filepath.Join(gatewaytest.Build(t)+"-with-small-buffer", "sluice")
	build := exec.Command("go", "build", "-overlay", harness.WriteFileIn(t, dir, "overlay.json", overlay), "-o", program, ".")
	build.Dir = gatewaytest.Root(t)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}
	return program
}

// run runs a command line in a namespace and returns its output.
func (u *uplink) run(in *gatewaytest.Namespace, line string) string {
	u.t.Helper()
	args := strings.Fields(line)
	out, err := in.Command(u.t.Context(), gatewaytest.Tool(u.t, args[0]), args[1:]...).CombinedOutput()
	if err != nil {
		u.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

func (u *uplink) shape(device, rate, queue string) {
	u.run(u.server, "tc qdisc replace dev "+device+" root tbf rate "+rate+" burst 128k latency "+queue)
}

// bench returns the command that publishes 2.5 Mbit/s to a room and plays it.
func (u *uplink) bench(in *gatewaytest.Namespace, room string, viewers int, duration string, flags ...string) *exec.Cmd {
	args := []string{
		"bench", "--json", "--whip", u.node.URL + "/whip/" + room, "--whep", u.node.URL + "/whep/" + room,
		"--viewers", strconv.Itoa(viewers), "--duration", duration,
	}
	return in.Command(u.t.Context(), gatewaytest.Build(u.t), append(args, flags...)...)
}

// measure runs bench to its end.
func (u *uplink) measure(viewers int, duration string) bench.Step {
	u.t.Helper()
	out, err := u.bench(u.client, "measured", viewers, duration).Output()
	var report bench.Report
	if err != nil || json.Unmarshal(out, &report) != nil || len(report.Steps) != 1 {
		u.t.Fatalf("bench: %v\n%s", err, out)
	}
	return report.Steps[0]
}

// watch keeps viewers playing until the returned function is called.
func (u *uplink) watch(in *gatewaytest.Namespace, room string, viewers int, flags ...string) (stop func()) {
	p := gatewaytest.StartProcess(u.t, "bench", u.bench(in, room, viewers, "10m", flags...), nil)
	return func() { _ = p.Stop(syscall.SIGINT, fixture.WaitTimeout) }
}

// refuses reports whether a new viewer gets 503. Admission precedes reading the offer.
func (u *uplink) refuses() bool {
	u.t.Helper()
	return u.refusesFrom(u.server)
}

// refusesFrom is refuses for a viewer in a namespace.
func (u *uplink) refusesFrom(in *gatewaytest.Namespace) bool {
	u.t.Helper()
	resp, err := in.Client().Post(u.node.URL+"/whep/other", "application/sdp", nil)
	if err != nil {
		u.t.Fatal(err)
	}
	resp.Body.Close()
	refused := resp.StatusCode == http.StatusServiceUnavailable
	if refused && resp.Header.Get("Retry-After") == "" {
		u.t.Error("got 503 without Retry-After")
	}
	return refused
}

func (u *uplink) metric(series string) float64 {
	u.t.Helper()
	_, body := fixture.Get(u.t, u.server.Client(), "http://"+u.node.Admin+"/metrics")
	m := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(series) + ` (\S+)$`).FindStringSubmatch(body)
	if m == nil {
		u.t.Fatalf("no metric %s", series)
	}
	value, err := strconv.ParseFloat(m[1], 64)
	if err != nil {
		u.t.Fatal(err)
	}
	return value
}

func (u *uplink) refused(reason string) float64 {
	return u.metric(`sluice_admission_refused_total{reason="` + reason + `",role="viewer"}`)
}

func (u *uplink) dropped() float64 { return u.metric("sluice_rtp_out_dropped_total") }

func (u *uplink) sent() float64 { return u.metric("sluice_rtp_out_packets_total") }

func (u *uplink) await(what string, cond func() bool) {
	u.t.Helper()
	await(u.t, what, cond)
}

// await polls slowly enough not to load the node. Its hang guard is doubled, because admission
// has timers of its own.
func await(t *testing.T, what string, cond func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * harness.JoinLimit); !cond(); harness.Pause(t, 200*time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func newSmallBufferUplink(t *testing.T, rate string) *uplink {
	t.Helper()
	u := newUplink(t, []string{buildWithSmallBuffer(t)})
	u.shape("wan", rate, "100ms")
	if sockets := u.run(u.server, "ss -uanm"); strings.Count(sockets, "tb425984") != 3 {
		t.Fatalf("want three media sockets with tb425984, got\n%s", sockets)
	}
	return u
}

// The viewers use a quarter of the link, but the copies of one keyframe exceed the send buffer.
func TestE2ELinkSmallBufferDropsNothing(t *testing.T) {
	u := newSmallBufferUplink(t, "200mbit")
	machine := realtime.Watch(t)
	step := u.measure(20, "4s")
	if step.Viewers.Connected != 20 || step.Media.Missing != 0 || u.dropped() != 0 {
		machine.Errorf("got %d viewers, %d packets missing and %v dropped, want 20, 0 and 0", step.Viewers.Connected, step.Media.Missing, u.dropped())
	}
}

func TestE2ELinkFullClosesAdmission(t *testing.T) {
	for buffer, program := range map[string]string{"small": buildWithSmallBuffer(t), "large": gatewaytest.Build(t)} {
		for _, queue := range []string{"20ms", "1s"} {
			t.Run(buffer+" buffer, queue "+queue, func(t *testing.T) {
				t.Parallel()
				u := newUplink(t, []string{program})
				u.shape("wan", "20mbit", queue)
				u.watch(u.client, "a", 12)
				u.await("viewers are refused for drops", func() bool { return u.refuses() && u.refused("send_drops") > 0 })
				if u.dropped() == 0 {
					t.Error("no drop is counted")
				}
				u.shape("wan", "1gbit", "100ms")
				u.await("admission reopens", func() bool { return !u.refuses() })
			})
		}
	}
}

// With a long queue the node notices the full link before it drops a packet.
func TestE2ELinkClosesBeforeDrops(t *testing.T) {
	u := newUplink(t, []string{gatewaytest.Build(t)})
	u.shape("wan", "20mbit", "1s")
	machine := realtime.Watch(t)
	u.watch(u.client, "a", 4)
	u.await("the viewers have received several groups of pictures", func() bool { return u.sent() > 7500 })
	if u.refuses() {
		machine.Fatalf("a viewer is refused on a link that is half full")
	}
	leave := u.watch(u.client, "b", 4)
	u.await("viewers are refused", u.refuses)
	if queue, dropped := u.refused("send_queue"), u.dropped(); queue == 0 || dropped != 0 {
		machine.Errorf("got %v refused for the queue and %v packets dropped, want some and 0", queue, dropped)
	}
	leave()
	u.await("admission reopens", func() bool { return !u.refuses() })
}

func TestE2ELinkOfOneViewerIsSlow(t *testing.T) {
	for buffer, program := range map[string]string{"small": buildWithSmallBuffer(t), "large": gatewaytest.Build(t)} {
		t.Run(buffer+" buffer", func(t *testing.T) {
			t.Parallel()
			u := newUplink(t, []string{program})
			far := u.lab.Namespace("far")
			u.lab.Veth("slow", u.server, netip.MustParsePrefix("10.9.1.1/24"), far, netip.MustParsePrefix("10.9.1.2/24"))
			u.run(far, "ip route add default via 10.9.1.1")
			u.shape("slow", "500kbit", "200ms")
			machine := realtime.Watch(t)
			u.watch(far, "a", 1)
			u.await("packets to the slow viewer are dropped", func() bool { return u.dropped() > 500 })
			if step := u.measure(10, "3s"); step.Viewers.Connected != 10 || step.Media.Missing != 0 || u.refuses() {
				machine.Errorf("got %+v and %d packets missing, want 10 viewers, no loss and open admission", step.Viewers, step.Media.Missing)
			}
		})
	}
}

func TestE2ELinkAddressAddedLater(t *testing.T) {
	t.Parallel()
	for url, address := range map[string]string{ // the routes select neither as the source
		"http://10.9.0.1:8080": "10.9.0.5/24", "http://[fd09::1]:8080": "fd09::5/64 nodad preferred_lft 0",
	} {
		host, _, _ := strings.Cut(address, "/")
		u := newUplink(t, []string{gatewaytest.Build(t)}, "--http", "[::]:8080", "--url", url, "--media", "[::]:8189", "--advertise", host)
		u.run(u.server, "ip addr add fd09::1/64 dev wan nodad")
		u.run(u.client, "ip addr add fd09::2/64 dev wan nodad")
		u.run(u.server, "ip addr add dev wan "+address)
		if step := u.measure(2, "1s"); step.Viewers.Connected != 2 || step.Media.Packets == 0 {
			t.Errorf("%s: got %+v and %d packets, want two viewers with media", host, step.Viewers, step.Media.Packets)
		}
		buffers := map[string]bool{}
		for _, size := range regexp.MustCompile(`tb\d+`).FindAllString(u.run(u.server, "ss -uanm"), -1) {
			buffers[size] = true
		}
		if len(buffers) != 1 {
			t.Errorf("got the send buffers %v, want the same for TURN and media", buffers)
		}
	}
}

// The caller that fills the memory is refused. Its streams are small, so that the node runs out of
// memory before it runs out of CPU.
func TestE2EMemoryLimitClosesAdmission(t *testing.T) {
	u := newUplink(t, []string{"GOMEMLIMIT=32MiB", gatewaytest.Build(t)})
	forMemory := func() float64 {
		return u.metric(`sluice_memory_shortage_total{action="refused"}`) + u.refused("memory")
	}
	if u.refusesFrom(u.client) {
		t.Fatal("an idle node refuses a viewer")
	}
	var rooms []func()
	u.await("viewers are refused", func() bool {
		if len(rooms) < 20 {
			rooms = append(rooms, u.watch(u.client, "room"+strconv.Itoa(len(rooms)), 20, "--bitrate", "100000", "--fps", "5", "--no-audio"))
		}
		harness.Pause(t, 500*time.Millisecond) // paces the joins
		return u.refusesFrom(u.client) && forMemory() > 0
	})
	t.Logf("%d rooms; %v refused, %v of them at the limit of the process; another caller is refused: %t", len(rooms), forMemory(), u.refused("memory"), u.refuses())
	for _, leave := range rooms {
		leave()
	}
	u.await("admission reopens", func() bool { return !u.refusesFrom(u.client) })
}
