//go:build e2e && long && linux

package encoders_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/textproto"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	gosrt "github.com/datarhei/gosrt"
	"github.com/datarhei/gosrt/packet"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/srt"
	"github.com/sluicemedia/sluice/gateway/test/e2e/harness"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// cappedNode is the binary under a memory limit.
type cappedNode struct {
	*gatewaytest.Binary
	rtmp, srt, rtsp string
	rooms           int
	slowestRefusal  time.Duration
}

func TestE2EInputLimits(t *testing.T) {
	t.Parallel()
	exceedInputLimits(t)
}

// exceedInputLimits exceeds the limits of RTMP, SRT and RTSP on a node with 256 MiB, while a viewer
// watches another encoder. It returns the time of the slowest refusal, and the viewer's longest pause.
func exceedInputLimits(t *testing.T) (refusal, pause time.Duration) {
	t.Helper()
	const memory = 256 << 20
	n, dir := &cappedNode{rtmp: testenv.FreeAddress(t), srt: testenv.FreeAddress(t), rtsp: testenv.FreeAddress(t)}, t.TempDir()
	n.Binary = gatewaytest.StartBinary(t, gatewaytest.BinaryOptions{
		Command: []string{"sh", "-c", fmt.Sprintf(`ln -s /proc/$$/status status && ulimit -d %d && exec "$0" "$@"`, memory>>10), gatewaytest.Build(t)},
		Flags:   []string{"--turn", "off", "--ffmpeg", "off", "--rtmp", n.rtmp, "--srt", n.srt, "--rtsp", n.rtsp, "--dial-allow", "127.0.0.1/32", "--log-level", "debug"},
		Dir:     dir,
	})
	peak := func() (mebibytes int) {
		status, _ := os.ReadFile(filepath.Join(dir, "status"))
		_, value, _ := strings.Cut(string(status), "VmHWM:")
		if _, err := fmt.Sscan(value, &mebibytes); err != nil {
			t.Fatalf("the node has ended: %v", n.Err())
		}
		return mebibytes >> 10
	}
	viewer, last := n.watchHealthyStream(t), -1
	fixture.FollowFrames(t, viewer, &last, 1)
	before := peak()

	n.exceedRTMP(t)
	n.exceedTogether(t)
	n.exceedSRT(t)
	n.exceedRTSP(t)
	n.exceedTimeouts(t)

	for end, f := time.Now(), fixture.NextFrame(t, viewer); f.At.Before(end); {
		next := fixture.NextFrame(t, viewer)
		last++
		if f.Number != last {
			t.Fatalf("the viewer got frame %d, want %d", f.Number, last)
		}
		f, pause = next, max(pause, next.At.Sub(f.At))
	}
	t.Logf("peak RSS %d MiB, from %d MiB; the viewer got all frames up to %d, at most %v apart", peak(), before, last, pause)
	if peak()<<20 > memory*3/4 {
		t.Error("want at most 192 MiB")
	}
	return n.slowestRefusal, pause
}

// watchHealthyStream publishes by SRT, whose encoders share one socket.
func (n *cappedNode) watchHealthyStream(t *testing.T) *gatewaytest.Viewer {
	t.Helper()
	room, codec, format := n.newRoom(t), fixture.CodecNamed(t, "H264"), &bridge.Format{Video: true, Codec: frames.H264}
	w := n.pushSRT(t, room, nil, format)
	var sending sync.WaitGroup
	t.Cleanup(sending.Wait)
	sending.Go(func() {
		for i, ticks := 0, time.Tick(codec.FrameLength); t.Context().Err() == nil; i++ {
			at, units := time.Duration(i)*codec.FrameLength, bytes.Split(codec.Frame(i, i%30 == 0), []byte{0, 0, 0, 1})
			_ = w.Write(bridge.Frame{Format: format, PTS: at, DTS: at, Data: lengthPrefixed(units[1:]...)}) // the viewer notices
			<-ticks
		}
	})
	return gatewaytest.View(t, n.URL, room, codec)
}

func (n *cappedNode) newRoom(t *testing.T) string {
	t.Helper()
	n.rooms++
	harness.Request(t, 201, "POST", n.URL+"/v1/rooms", fmt.Sprintf(`{"name":"r%d","wait":true}`, n.rooms))
	return fmt.Sprint("r", n.rooms)
}

// wantRefusal runs exceed, which returns when it has been refused. The node must log the reason,
// and show stream-malformed in a resource of the room. Either may be "".
func (n *cappedNode) wantRefusal(t *testing.T, name, reason, resource string, exceed func(room string)) {
	t.Helper()
	room, begun := n.newRoom(t), time.Now()
	exceed(room)
	took := time.Since(begun)
	t.Logf("%s: refused after %v", name, took.Round(100*time.Microsecond))
	n.slowestRefusal = max(n.slowestRefusal, took)
	testwait.Eventually(t, name+" is logged", func() bool { return strings.Contains(strings.Join(n.Output(), "\n"), reason) })
	testwait.Eventually(t, name+" has its cause", func() bool {
		return resource == "" || bytes.Contains(harness.Request(t, 200, "GET", n.URL+"/v1/rooms/"+room+resource, ""), []byte(`"stream-malformed"`))
	})
}

const endedSessionsPath = "/sessions?state=ended"

func (n *cappedNode) exceedRTMP(t *testing.T) {
	t.Helper()
	const chunkSize, video, data, command = 1, 9, 18, 20
	var streams []byte
	var sets [][]byte
	for i := range 65 {
		streams = append(streams, rawChunk(i, data, 1, []byte{5})...)
		sets = append(sets, []byte{0x68, 0x01, byte(i<<1 | 1), 0xff}) // a PPS with the ID 127 + i
	}
	keyframe := func(units ...[]byte) []byte {
		return rawMessage(video, "\x17\x01\x00\x00\x00"+string(lengthPrefixed(append(units, []byte{0x65, 0x88})...)))
	}
	for _, c := range []struct {
		name, reason  string
		before, after bool // the publish command
		input         []byte
	}{
		{"bytes", "before the publish command", true, false, bytes.Repeat(rawMessage(data, strings.Repeat("\x05", 1000)), 66)},
		{"media", "type 9 is larger than 64 KiB", true, false, rawChunk(0, video, 64<<10+1, nil)},
		{"AMF size", "type 20 is larger than 64 KiB", true, true, rawChunk(0, command, 64<<10+1, nil)},
		{"AMF depth", "16 levels", true, true, rawMessage(command, rawAMFString("x")+strings.Repeat("\x03\x00\x01a", 16)+"\x05")},
		{"AMF values", "1024 values", true, true, rawMessage(command, rawAMFString("x")+strings.Repeat("\x05", 1024))},
		{"chunk streams", "64 chunk streams", true, true, streams},
		{"announced frame size", "larger than 8192 KiB", false, true, rawChunk(0, video, 1<<24-1, nil)},
		{"frame size", "frame is larger than 8 MiB", false, true, keyframe(bytes.Repeat([]byte{0x65}, 8<<20))},
		{"parameter set size", "more than 4 KiB", false, true, keyframe(bytes.Repeat([]byte{0x68}, 4<<10+1))},
		{"parameter sets", "64 parameter sets", false, true, keyframe(sets...)},
		// The announced lengths count. With that much data, this node's memory ledger would act first.
		{"unfinished messages", "16 MiB of unfinished", false, true, slices.Concat(
			rawMessage(chunkSize, "\x00\x00\x00\x01"), rawChunk(1, video, 8<<20, []byte{0}), rawChunk(2, video, 8<<20, []byte{0}), rawChunk(3, video, 1, nil),
		)},
	} {
		if c.before {
			n.wantRefusal(t, "RTMP "+c.name+" before authentication", c.reason, "", func(string) { sendUntilClosed(t, n.rtmp, rawHandshake(), c.input) })
		}
		if c.after {
			n.wantRefusal(t, "RTMP "+c.name, c.reason, endedSessionsPath, func(room string) { sendUntilClosed(t, n.rtmp, rawPublish(room), c.input) })
		}
	}
}

// exceedTogether opens connections that each stay within the limits, but hold 256 MiB in all.
func (n *cappedNode) exceedTogether(t *testing.T) {
	t.Helper()
	almost := make([]byte, 8<<20-1)
	input := slices.Concat(rawMessage(1, "\x00\x7f\xff\xff"), rawChunk(1, 9, 8<<20, almost), rawChunk(2, 9, 8<<20, almost))
	n.wantRefusal(t, "RTMP connections together", "memory is used up", "", func(room string) {
		var sending sync.WaitGroup
		for i := range 16 {
			c, err := net.Dial("tcp", n.rtmp)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			sending.Go(func() { _, _ = (&net.Buffers{rawPublish(fmt.Sprint(room, "/p", i, "/key")), input}).WriteTo(c) })
		}
		sending.Wait()
		testwait.Eventually(t, "a session has ended for memory", func() bool {
			return bytes.Contains(harness.Request(t, 200, "GET", n.URL+"/v1/rooms/"+room+endedSessionsPath, ""), []byte(`"overloaded"`))
		})
	})
}

// rawChunk returns the first RTMP chunk of a message, on chunk stream 64 + stream.
func rawChunk(stream int, kind byte, length int, body []byte) []byte {
	return append([]byte{0, byte(stream), 0, 0, 0, byte(length >> 16), byte(length >> 8), byte(length), kind, 1, 0, 0, 0}, body...)
}

func rawMessage(kind byte, body string) []byte { return rawChunk(0, kind, len(body), []byte(body)) }

func rawAMFString(s string) string { return string([]byte{2, 0, byte(len(s))}) + s }

// rawHandshake also sets a chunk size that holds any message.
func rawHandshake() []byte {
	return slices.Concat([]byte{3}, make([]byte, 2*1536), rawMessage(1, "\x00\xff\xff\xff"))
}

func rawPublish(room string) []byte {
	zero := string(make([]byte, 9))
	return slices.Concat(rawHandshake(), rawMessage(20, rawAMFString("connect")+zero+"\x05"), rawMessage(20, rawAMFString("publish")+zero+"\x05"+rawAMFString(room)))
}

func lengthPrefixed(units ...[]byte) (b []byte) {
	for _, unit := range units {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(unit))), unit...)
	}
	return b
}

func sendUntilClosed(t *testing.T, address string, input ...[]byte) {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Error(err)
		return
	}
	writeUntilClosed(t, c, input...)
}

// writeUntilClosed writes the input, and waits for the node to close the connection.
func writeUntilClosed(t *testing.T, c net.Conn, input ...[]byte) {
	t.Helper()
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(testwait.HangGuard))
	_, _ = c.Write(slices.Concat(input...)) // the node need not read it all
	if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the node has not closed the connection")
	}
}

func (n *cappedNode) exceedSRT(t *testing.T) {
	t.Helper()
	n.wantRefusal(t, "SRT stream ID", "exceeds 512 bytes", "", func(room string) {
		if got := n.concludeSRT(t, ("publish:" + room + ":" + strings.Repeat("k", 512))[:513]); got != 2400 {
			t.Errorf("got handshake type %d, want 2400, which is rejection 1400", got)
		}
	})
	audio, video := &bridge.Format{Codec: frames.Opus}, &bridge.Format{Video: true, Codec: frames.H264}
	for format, size := range map[*bridge.Format]int{audio: 128 << 10, video: 8 << 20} {
		n.wantRefusal(t, "SRT PES size of "+format.Codec, "an audio packet 128 KiB", endedSessionsPath, func(room string) {
			w := n.pushSRT(t, room, audio, video)
			_ = w.Write(bridge.Frame{Format: format, Data: lengthPrefixed(bytes.Repeat([]byte{0x65}, size))})
			testwait.Eventually(t, "the node shuts the connection down", func() bool { return w.Write(bridge.Frame{Format: audio, Data: []byte{0xfc}}) != nil })
		})
	}
	for name, start := range map[string]string{"without MPEG-TS": "FLV\x01", "without a program map": "\x47\x05\x00\x10"} {
		n.wantRefusal(t, "SRT "+name, "not MPEG-TS", endedSessionsPath, func(room string) {
			c, packets := n.dialSRT(t, room), bytes.Repeat(append([]byte(start), make([]byte, 184)...), 700)
			testwait.Eventually(t, "the node shuts the connection down", func() bool { _, err := c.Write(packets); return err != nil })
		})
	}
}

func (n *cappedNode) pushSRT(t *testing.T, room string, audio, video *bridge.Format) bridge.Writer {
	t.Helper()
	allow, _ := dial.ParseAllow([]string{"127.0.0.1/32"}) // Push fails without it
	to := bridge.Remote{URL: &url.URL{Host: n.srt, RawQuery: "latency=8000&streamid=publish:" + room}}
	w, err := srt.Push(t.Context(), dial.New(dial.Config{Allow: allow, OnlyAllowed: true}), to, audio, video)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { w.Close() })
	return w
}

func (n *cappedNode) dialSRT(t *testing.T, room string) net.Conn {
	t.Helper()
	config := gosrt.DefaultConfig()
	config.StreamId, config.ConnectionTimeout, config.PeerIdleTimeout = "publish:"+room, testwait.HangGuard, testwait.HangGuard
	c, err := gosrt.Dial("srt", n.srt, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// concludeSRT returns the response to a stream ID, which may be one that no library would send.
func (n *cappedNode) concludeSRT(t *testing.T, streamID string) packet.HandshakeType {
	t.Helper()
	c, err := net.Dial("udp", n.srt)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(testwait.HangGuard))
	exchange := func(h packet.CIFHandshake) (response packet.CIFHandshake) {
		p, out, in := packet.NewPacket(nil), new(bytes.Buffer), make([]byte, 1500)
		p.Header().IsControlPacket, p.Header().ControlType = true, packet.CTRLTYPE_HANDSHAKE
		marshalErr := errors.Join(p.MarshalCIF(&h), p.Marshal(out))
		_, writeErr := c.Write(out.Bytes())
		size, err := c.Read(in)
		if err := errors.Join(marshalErr, writeErr, err, p.Unmarshal(in[:size]), p.UnmarshalCIF(&response)); err != nil {
			t.Fatal(err)
		}
		return response
	}
	return exchange(packet.CIFHandshake{
		SynCookie: exchange(packet.CIFHandshake{Version: 4, HandshakeType: packet.HSTYPE_INDUCTION}).SynCookie,
		IsRequest: true, Version: 5, HandshakeType: packet.HSTYPE_CONCLUSION, HasHS: true, SRTHS: &packet.CIFHandshakeExtension{}, HasSID: true, StreamId: streamID,
	}).HandshakeType
}

func (n *cappedNode) exceedRTSP(t *testing.T) {
	t.Helper()
	const ok = "RTSP/1.0 200 OK\r\n"
	options, long := "OPTIONS rtsp://"+n.rtsp+"/ RTSP/1.0\r\nCSeq: 1\r\n", strings.Repeat("a", 64<<10)
	for name, input := range map[string]string{
		"request line":   "OPTIONS /" + long,
		"request header": options + "A: " + long,
		"request body":   options + "Content-Length: 4000000000\r\n\r\n",
		"requests":       strings.Repeat(options+"A: "+long[:1000]+"\r\n\r\n", 66),
	} {
		n.wantRefusal(t, "RTSP "+name, "", "", func(string) { sendUntilClosed(t, n.rtsp, []byte(input)) })
	}

	const sdp = "v=0\r\no=- 0 0 IN IP4 127.0.0.1\r\ns=-\r\nt=0 0\r\nm=video 0 RTP/AVP 96\r\na=rtpmap:96 H264/90000\r\na=control:v\r\n"
	var frame []byte // fragments of 32 KiB without an end
	for i := range 257 {
		frame = append(frame, '$', 0, 0x80, 0, 0x80, 96, byte(i>>8), byte(i), 0, 0, 0, 0, 0, 0, 0, 1, 0x7c, 0x05)
		frame = append(frame, long[:32<<10-14]...)
	}
	frame[17] |= 0x80
	for _, c := range []struct {
		name, reason string
		responses    []string
	}{
		{"status line", "an RTSP message is too large", []string{"RTSP/1.0 200 " + long}},
		{"header size", "an RTSP message is too large", []string{ok + "A: " + long}},
		{"headers", "invalid RTSP message", []string{ok + strings.Repeat("A: b\r\n", 300)}},
		{"SDP size", "invalid RTSP message", []string{ok + "\r\n", ok + "Content-Length: 4000000000\r\n\r\n"}},
		{"frame size", ": a frame exceeds 8 MiB", []string{
			ok + "\r\n", fmt.Sprintf("%sContent-Type: application/sdp\r\nContent-Length: %d\r\n\r\n%s", ok, len(sdp), sdp),
			ok + "Session: 1\r\nTransport: RTP/AVP/TCP;unicast;interleaved=0-1\r\n\r\n", ok + "\r\n" + string(frame),
		}},
	} {
		n.wantRefusal(t, "camera "+c.name, c.reason, "/sources/main", func(room string) { n.respondAsCamera(t, room, c.responses) })
	}
}

// respondAsCamera adds a source, and serves its first connection until the node closes that.
func (n *cappedNode) respondAsCamera(t *testing.T, room string, responses []string) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	source := n.URL + "/v1/rooms/" + room + "/sources/main"
	t.Cleanup(func() { l.Close() }) // until then a retry waits, and leaves the cause alone
	harness.Request(t, 201, "PUT", source, fmt.Sprintf(`{"url":"rtsp://%s/"}`, l.Addr()))
	_ = l.SetDeadline(time.Now().Add(testwait.HangGuard))
	c, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	requests := textproto.NewReader(bufio.NewReader(c))
	for _, response := range responses { // after an error the source has another cause
		_, _ = requests.ReadLine()
		_, _ = requests.ReadMIMEHeader()
		_, _ = io.WriteString(c, response)
	}
	writeUntilClosed(t, c)
}

// exceedTimeouts leaves a client of each kind silent.
func (n *cappedNode) exceedTimeouts(t *testing.T) {
	t.Helper()
	room, begun, caller := n.newRoom(t), time.Now(), n.dialSRT(t, n.newRoom(t))
	_ = caller.SetReadDeadline(begun.Add(testwait.HangGuard))
	var clients sync.WaitGroup
	defer clients.Wait()
	for name, wait := range map[string]func(){
		"RTMP before authentication": func() { sendUntilClosed(t, n.rtmp, rawHandshake()) },
		"RTMP":                       func() { sendUntilClosed(t, n.rtmp, rawPublish(room)) },
		"RTSP before authentication": func() { sendUntilClosed(t, n.rtsp, []byte("OPTIONS rtsp://"+n.rtsp+"/ RTSP/1.0\r\n")) },
		"SRT":                        func() { _, _ = io.Copy(io.Discard, caller) },
	} {
		clients.Go(func() {
			wait()
			took := time.Since(begun)
			t.Logf("silence, %s: closed after %v", name, took.Round(time.Millisecond))
			if took < 10*time.Second {
				t.Errorf("%s: want at least 10 s", name)
			}
		})
	}
}
