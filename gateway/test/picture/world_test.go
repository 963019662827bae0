package picture

import (
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// The names of the outputs.
const (
	earlyViewer    = "early"     // joins before the first picture
	lateViewer     = "late"      // joins after the last keyframe, and so gets the cached one
	edgeViewer     = "edge"      // makes the second node relay the room, between two keyframes
	lateEdgeViewer = "late-edge" // gets that node's cached keyframe
	recordingFile  = "recording"
	dvrPlaylist    = "dvr"
	dvrClip        = "clip"
	liveHLS        = "hls"
)

// loops is how often a simulated publisher sends its clip. DVR needs six seconds for a segment.
const loops = 8

// picture is a coded picture, with what its packets or its container say about it.
type picture struct {
	units    [][]byte
	color    color
	rotation int
}

// output is what one viewer or file has received.
type output struct {
	name       string
	codec      string
	pictures   []picture
	parameters [][]byte // of the container
	file       []byte   // nil for WHEP
	err        error    // why the pictures are not readable
}

// world is a cluster of two nodes. Publishers connect to the origin.
type world struct {
	t            *testing.T
	origin, edge fixture.Node
	downloading  chan struct{} // held while a clip loads, because a node refuses a third one to the same address
}

func newWorld(t *testing.T) world {
	t.Helper()
	origin := startNode(t, "n1", func(c *gateway.Config) {
		c.Cluster = "127.0.0.1:0"
		c.BootstrapExpect = 1
	})
	edge := startNode(t, "n2", func(c *gateway.Config) {
		c.Cluster = "127.0.0.1:0"
		c.Join = []string{origin.ClusterAddress()}
		fixture.WithRelayAlways(c)
	})
	return world{t, origin, edge, make(chan struct{}, 1)}
}

func startNode(t *testing.T, name string, configure func(*gateway.Config)) fixture.Node {
	t.Helper()
	c := fixture.LoopbackConfig(t)
	c.Node = name
	c.Open = true
	c.RecordMinFree = 0
	c.DrainDeadline = 300 * time.Millisecond
	configure(&c)
	log := slog.DiscardHandler
	if *showLogs {
		log = slog.NewTextHandler(testlog.Output(t), &slog.HandlerOptions{Level: slog.LevelDebug})
	}
	n := gatewaytest.Run(t, c, slog.New(log))
	n.WaitReady(t)
	return fixture.AsNode(n)
}

// simulate runs scenarios in virtual time, each in its own room, and then judges each in a subtest.
func simulate(t *testing.T, scenarios []scenario, judge func(*testing.T, scenario, []output)) {
	t.Helper()
	const roomsPerCluster = 20
	for batch := range slices.Chunk(scenarios, roomsPerCluster) {
		outputs := make([][]output, len(batch))
		t.Run("simulation", func(t *testing.T) {
			sim.Run(t, func(t *testing.T) {
				w := newWorld(t)
				var rooms sync.WaitGroup
				for i, s := range batch {
					rooms.Go(func() { outputs[i] = w.play(fmt.Sprint("room", i), s) })
				}
				rooms.Wait()
			})
		})
		for i, s := range batch {
			t.Run(s.String(), func(t *testing.T) {
				if outputs[i] == nil {
					t.Fatal("the simulation has failed")
				}
				judge(t, s, outputs[i])
			})
		}
	}
}

// play publishes a scenario and returns all its outputs.
func (w world) play(room string, s scenario) (outputs []output) {
	const settleTime = 100 * time.Millisecond
	t := w.t
	w.origin.CreateRoom(t, "", `{"name":"`+room+`","wait":true,"hls":true,"record":"auto","dvr":{"keep":3600}}`)
	p := publish(t, w.origin, room, s)
	viewers := []*viewer{watch(t, w.origin, room, s.codec, earlyViewer, oneByte)}
	time.Sleep(settleTime)

	start := time.Now()
	var sending sync.WaitGroup
	defer sending.Wait()
	sending.Go(func() { p.send(t.Context(), loops*clipLength) })
	time.Sleep(400 * time.Millisecond)
	viewers = append(viewers, watch(t, w.edge, room, s.codec, edgeViewer, s.form))
	hasHLS := s.codec != frames.VP8 // which needs transcoding
	if hasHLS {
		outputs = append(outputs, w.hls(room, s.codec))
	}
	time.Sleep(time.Until(start.Add((loops-1)*time.Second + 300*time.Millisecond)))
	viewers = append(viewers, watch(t, w.origin, room, s.codec, lateViewer, s.form), watch(t, w.edge, room, s.codec, lateEdgeViewer, oneByte))
	sending.Wait()
	time.Sleep(settleTime)

	for _, v := range viewers {
		outputs = append(outputs, v.output())
	}
	if hasHLS {
		outputs = append(outputs, w.dvr(room, s.codec)...)
	}
	return append(outputs, readFile(recordingFile, s.codec, []byte(w.get(fixture.PathOf(t, w.stopRecording(room).Parts[0].URL)))))
}

func (w world) get(path string) string {
	w.t.Helper()
	return fixture.HLSGet(w.t, w.origin, "", path).Body
}

func (w world) hls(room, codec string) output {
	return readFile(liveHLS, codec, w.playlist("/hls/"+room+"/", "", 2))
}

// dvr waits until a room has stored video, and returns it as a playlist and as a clip.
func (w world) dvr(room, codec string) []output {
	var spans []fixture.DVRSpan
	testwait.Eventually(w.t, room+" has stored video", func() bool {
		spans = fixture.Decode[struct{ Items []fixture.DVRSpan }](w.t, fixture.HLSGet(w.t, w.origin, "", "/v1/rooms/"+room+"/dvr")).Items
		return len(spans) > 0
	})
	dir, query := "/dvr/"+room+"/", spans[0].Query()
	playlist := readFile(dvrPlaylist, codec, w.playlist(dir, query, 1))
	w.downloading <- struct{}{}
	defer func() { <-w.downloading }()
	return []output{playlist, readFile(dvrClip, codec, []byte(w.get(dir+"clip.mp4"+query)))}
}

var playlistURI = regexp.MustCompile(`[^"\s]+\.m3u8[^"\s]*`)

// playlist waits until the first variant has enough segments, and returns its header and its segments.
func (w world) playlist(dir, query string, segments int) []byte {
	path := dir + playlistURI.FindString(w.get(dir+"index.m3u8"+query))
	var p fixture.HLSPlaylist
	testwait.Eventually(w.t, path+" has its segments", func() bool {
		p = fixture.HLSParse(path, w.get(path))
		return len(p.Segments) >= segments
	})
	var media strings.Builder
	for _, part := range append([]string{p.Init}, p.Segments...) {
		media.WriteString(w.get(part))
	}
	return []byte(media.String())
}

// stopRecording returns a room's recording when it is finished.
func (w world) stopRecording(room string) fixture.RecordingJSON {
	list := func() []fixture.RecordingJSON {
		return fixture.Decode[fixture.RecordingPage](w.t, fixture.HLSGet(w.t, w.origin, "", "/v1/rooms/"+room+"/recordings")).Items
	}
	fixture.RequestOK(w.t, w.origin.Node, "POST", "/v1/recordings/"+list()[0].ID+"/stop", "")
	testwait.Eventually(w.t, "the recording of "+room+" has ended", func() bool { return fixture.AllEnded(list()) })
	return list()[0]
}
