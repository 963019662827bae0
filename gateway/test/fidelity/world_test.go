package fidelity

import (
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testlog"
)

const (
	roomPath = "/v1/rooms/demo"
	// setupTime lets a handshake end, and the last datagrams be read.
	setupTime = 100 * time.Millisecond
	// reconnectWindow is the least that a room may have.
	reconnectWindow = 30 * time.Second
)

// encoder is one connection of a publisher.
type encoder interface {
	send(*frame)
	close()
}

// world is the nodes and the peers of one scenario.
type world struct {
	*script
	t        *testing.T
	running  sync.WaitGroup
	first    fixture.Node // owns the room at the start
	last     fixture.Node // at the end
	platform platform
	live     player
	isLossy  bool     // the encoder's link loses some packets of video for good
	packets  int      // that it has carried
	gaps     []string // the reasons that the recording lists
}

func newWorld(t *testing.T, s scenario) *world {
	t.Helper()
	w := &world{script: newScript(s), t: t, live: player{output: output{name: liveHLS}}}
	t.Cleanup(w.running.Wait)
	w.startPlatform()
	w.first = w.startNode("n1")
	w.last = w.first
	if s.incident == move {
		w.last = w.startNode("n2", w.first.ClusterAddress())
	}
	w.first.CreateRoom(t, "", fmt.Sprintf(`{"name":"demo","wait":true,"hls":true,"record":"auto","dvr":{"keep":3600},"reconnect_window":%g}`, reconnectWindow.Seconds()))
	if s.incident == move { // a waiting viewer places the room
		w.first.Post(t, "/whep/demo", "", fixture.Offer(t, webrtc.RTPTransceiverDirectionRecvonly))
	}
	w.request("PUT", destinationPath, `{"url":"rtmp://`+platformAddress+`/live","secret":"key"}`)
	if s.protocol == bridge.RTSP {
		w.request("PUT", roomPath+"/sources/main", `{"url":"rtsp://`+cameraAddress+`/stream"}`)
	}
	return w
}

// ingestAddress returns a node's address for RTMP and SRT.
func ingestAddress(node string) string { return "127.0.0.1:193" + node[1:] }

func (w *world) startNode(name string, join ...string) fixture.Node {
	c := fixture.LoopbackConfig(w.t)
	c.Node, c.Open, c.RTMP, c.SRT, c.RecordMinFree = name, true, ingestAddress(name), ingestAddress(name), 0
	fixture.WithDialLoopback(&c)
	if w.seed/4%2 == 0 { // the remainder by 4 is the protocol
		c.DVRAudio = "aac"
	}
	if w.incident == move {
		c.Cluster, c.Join, c.DrainEncoders = "127.0.0.1:0", join, "wait"
		if join == nil {
			c.BootstrapExpect = 1
		}
	}
	log := slog.DiscardHandler
	if *showLogs {
		log = slog.NewTextHandler(testlog.Output(w.t), &slog.HandlerOptions{Level: slog.LevelDebug})
	}
	n := gatewaytest.Run(w.t, c, slog.New(log))
	n.WaitReady(w.t)
	return fixture.AsNode(n)
}

// loses reports whether the encoder's link loses the next packet of a frame.
func (w *world) loses(f *frame) bool {
	if !w.isLossy || f.kind != video {
		return false
	}
	w.packets++
	return w.packets%37 == 0
}

func (w *world) must(err error) {
	if err != nil {
		w.t.Helper()
		w.t.Fatal(err)
	}
}

func (w *world) request(method, path, body string) {
	w.t.Helper()
	fixture.RequestOK(w.t, w.first.Node, method, path, body)
}

func (w *world) get(path string) string {
	w.t.Helper()
	return fixture.HLSGet(w.t, w.last, "", path).Body
}

func (w *world) connect() encoder {
	switch w.protocol {
	case bridge.RTMP:
		return w.connectRTMP(ingestAddress(w.last.Name()))
	case bridge.SRT:
		return w.connectSRT(ingestAddress(w.last.Name()))
	case bridge.RTSP:
		return w.startCamera()
	}
	return w.connectWHIP(w.first.URL() + "/whip/demo")
}

// play sends the stream, and waits until the outputs have ended.
func (w *world) play() {
	for i, list := range w.connections {
		if i > 0 {
			time.Sleep(w.lasts)
		}
		w.sendAll(list)
	}
	time.Sleep(reconnectWindow + 3*time.Second)
}

func (w *world) sendAll(list []*frame) {
	e := w.connect()
	var others sync.WaitGroup
	defer others.Wait()
	defer e.close()
	start := time.Now().Add(-list[0].dts)
	end := start.Add(list[len(list)-1].dts)
	others.Go(func() { w.operate(start) })
	others.Go(func() { w.collectCauses(end) })
	if w.watched {
		others.Go(func() { w.watch(end) })
	}
	for _, f := range list {
		time.Sleep(time.Until(start.Add(w.sendTime(w.encodedAt(f)))))
		e.send(f)
	}
}

// operate causes the incidents that are an operator's.
func (w *world) operate(start time.Time) {
	time.Sleep(time.Until(start.Add(w.at)))
	switch w.incident {
	case mute:
		w.request("PATCH", roomPath+"/publications/main", fmt.Sprintf(`{"muted":{"%v":true}}`, w.track))
		time.Sleep(w.lasts)
		w.request("PATCH", roomPath+"/publications/main", fmt.Sprintf(`{"muted":{"%v":false}}`, w.track))
	case move:
		w.noteCause() // the next owner's connection may not have it
		before := w.last.OwnerOf("demo")
		w.request("POST", "/v1/nodes/self/drain", `{"deadline":"2m"}`)
		time.Sleep(moveTime)
		if after := w.last.OwnerOf("demo"); before != w.first.Name() || after != w.last.Name() {
			w.t.Errorf("got the owners %q and %q, want a move", before, after)
		}
	}
}
