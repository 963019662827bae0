package rtmp

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/nalu"
)

var (
	sps       = data("6742c00bd9028df93011000003000100000300320f142a48") // 160x90
	h264      = &bridge.Format{Video: true, Codec: frames.H264, ParameterSets: [][]byte{sps, data("68cb83cb20")}}
	aacFormat = &bridge.Format{Codec: bridge.AAC, Rate: 48000, Channels: 2, Config: data("1190")}
	aacFrame  = bridge.Frame{Format: aacFormat, Key: true, Data: data("aa")}
	target    = remote("rtmp://localhost/room", "marker")
)

// serve runs a server on a connection without buffers.
func serve(t *testing.T, server func(net.Conn)) *dialer {
	t.Helper()
	near, far := net.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		server(far)
	}()
	t.Cleanup(func() { <-done })
	return &dialer{conn: near}
}

// connected returns both ends of a stream.
func connected(t *testing.T, audio, video *bridge.Format) (bridge.Writer, *reader) {
	t.Helper()
	accepted := make(chan bridge.Reader, 1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	w := must(Push(ctx, serve(t, func(c net.Conn) { accepted <- must(must(Handshake(c)).Accept()) }), target, audio, video))
	t.Cleanup(func() { w.Close() })
	return w, (<-accepted).(*reader)
}

func writeAll(t *testing.T, w bridge.Writer, all ...bridge.Frame) {
	t.Helper()
	defer w.Close()
	for _, f := range all {
		if err := w.Write(f); err != nil {
			t.Error(err)
			return
		}
	}
}

func keyframe(sets [][]byte) []byte {
	return nalu.Append(nalu.Append(nalu.Append(nil, sets[0]), sets[1]), slices.Repeat(data("65"), 200<<10))
}

func TestRoundTrip(t *testing.T) {
	changed := &bridge.Format{Video: true, Codec: frames.H264, ParameterSets: [][]byte{sps, data("68ce3c80")}}
	for name, start := range map[string]time.Duration{"zero": 0, "extended": extendedTime - 40, "wrapping": 1<<32 - 40} {
		virtual(t, name, func(t *testing.T) {
			t.Helper()
			want := []bridge.Frame{
				aacFrame,
				{Format: h264, Key: true, Data: keyframe(h264.ParameterSets)},
				{Format: h264, PTS: 80 * time.Millisecond, Data: data("0000000141")},
				{Format: changed, Key: true, Data: keyframe(changed.ParameterSets)},
			}
			for _, f := range []bridge.Format{
				{Codec: bridge.AAC, Rate: 44100, Channels: 1, Config: data("1208")},
				{Codec: frames.Opus, Rate: 48000, Channels: 1},
				{Codec: frames.PCMA, Rate: 8000, Channels: 1},
				{Codec: frames.PCMU, Rate: 8000, Channels: 2},
			} {
				want = append(want, bridge.Frame{Format: &f, Key: true, Data: data("f8ff")})
			}
			for i := range want {
				want[i].DTS = (start + 20*time.Duration(i)) * time.Millisecond
				want[i].PTS += want[i].DTS
			}
			sent := slices.Clone(want)
			sent[3].Format = h264 // the new parameter sets are only in the frame
			w, r := connected(t, aacFormat, h264)
			time.Sleep(time.Minute) // no deadline of the setup remains
			go writeAll(t, w, sent...)
			got, err := readAll(r)
			if !errors.Is(err, io.EOF) || len(got) != len(want) {
				t.Fatalf("got %d frames and %v, want %d and the end", len(got), err, len(want))
			}
			for i, f := range got {
				if !reflect.DeepEqual(f, want[i]) {
					t.Errorf("frame %d: got %v at %v, want %v at %v", i, f.Format, f.PTS, want[i].Format, want[i].PTS)
				}
			}
		})
	}
}

// TestCommandOrder uses a server that knows neither releaseStream nor FCPublish.
func TestCommandOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []string
		d := serve(t, func(socket net.Conn) {
			c := newConn(socket)
			_ = c.serverHandshake()
			for m, err := c.receive(); err == nil; m, err = c.receive() {
				cmd := must(m.command())
				switch cmd.name {
				case "connect", "createStream":
					_ = c.send(commandMessage(0, "onBWDone"), commandMessage(0, "_result", cmd.transaction, nil, 7))
				case "releaseStream":
					c.respond(commandMessage(0, "_error", cmd.transaction))
				case "publish":
					c.respond(statusMessage(7, "status", codeStart, ""))
				case "":
					if m.stream != 7 || m.kind == typeData && !slices.Contains(must(decodeAMF(m.body))[2].(object), property{"width", 160.0}) {
						t.Errorf("got %q on stream %d, want stream 7 and metadata with a width", m.body, m.stream)
					}
				}
				got = append(got, cmd.name+map[byte]string{typeData: "metadata", typeAudio: "audio", typeVideo: "video"}[m.kind])
			}
		})
		writeAll(t, must(Push(t.Context(), d, target, aacFormat, h264)), aacFrame, aacFrame)
		synctest.Wait()
		if want := "connect releaseStream FCPublish createStream publish metadata audio video audio audio FCUnpublish deleteStream"; strings.Join(got, " ") != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

func TestPushFails(t *testing.T) {
	for name, c := range map[string]struct {
		server func(net.Conn)
		want   error
	}{
		"wrong key":   {func(c net.Conn) { must(Handshake(c)).Refuse(http.StatusUnauthorized, "marker") }, bridge.ErrUnauthorized},
		"full":        {func(c net.Conn) { must(Handshake(c)).Refuse(http.StatusServiceUnavailable, "marker") }, errRefused},
		"closed":      {func(c net.Conn) { must(Handshake(c)); c.Close() }, bridge.ErrUnauthorized},
		"no response": {func(c net.Conn) { must(Handshake(c)) }, os.ErrDeadlineExceeded},
		"silent":      {func(net.Conn) {}, os.ErrDeadlineExceeded},
		"not RTMP":    {func(c net.Conn) { must(c.Read(hello())); must(io.WriteString(c, "HTTP/1.1 400")) }, bridge.ErrMalformed},
	} {
		virtual(t, name, func(t *testing.T) {
			t.Helper()
			if _, err := Push(t.Context(), serve(t, c.server), target, aacFormat, nil); !errors.Is(err, c.want) || strings.Contains(err.Error(), "marker") {
				t.Errorf("got %v, want %v without the key", err, c.want)
			}
		})
	}
}

func TestPushAddress(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for address, want := range map[string]string{"rtmp://[::1]/a": "[::1]:1935", "rtmps://localhost/a": "TLS localhost:443", "rtmp://localhost:1/a": "localhost:1"} {
		d := serve(t, func(net.Conn) {})
		if _, err := Push(ctx, d, remote(address, ""), aacFormat, nil); d.dialed != want || !errors.Is(err, context.Canceled) {
			t.Errorf("got %s and %v, want %s and %v", d.dialed, err, want, context.Canceled)
		}
	}
}

func TestWriter(t *testing.T) {
	virtual(t, "ping while idle", func(t *testing.T) {
		t.Helper()
		_, r := connected(t, aacFormat, nil)
		r.conn.respond(eventMessage(eventPing, 77))
		if got, _, err := r.conn.chunks.read(); !reflect.DeepEqual(got, eventMessage(eventPong, 77)) {
			t.Errorf("got %v and %v, want a pong", got, err)
		}
	})
	for name, c := range map[string]struct {
		event func(bridge.Writer, *conn)
		want  error
		after time.Duration
	}{
		"stalled": {func(_ bridge.Writer, c *conn) { c.respond(eventMessage(eventPing, 0)) }, os.ErrDeadlineExceeded, bridge.SilenceTimeout},
		"closed":  {func(w bridge.Writer, _ *conn) { w.Close() }, io.ErrClosedPipe, time.Second},
		"error":   {func(_ bridge.Writer, c *conn) { c.respond(statusMessage(1, "error", "Other", "")) }, errRefused, time.Second},
	} {
		virtual(t, name, func(t *testing.T) {
			t.Helper()
			w, r := connected(t, aacFormat, nil)
			start := time.Now()
			time.AfterFunc(time.Second, func() { c.event(w, r.conn) })
			if err := w.Write(aacFrame); !errors.Is(err, c.want) || time.Since(start) != c.after {
				t.Errorf("got %v after %v, want %v after %v", err, time.Since(start), c.want, c.after)
			}
		})
	}
}

func FuzzResponses(f *testing.F) {
	f.Add(wire(commandMessage(0, "_result", callCreate, nil, 1), statusMessage(1, "status", codeStart, ""), statusMessage(1, "error", codeDenied, "")))
	f.Fuzz(func(t *testing.T, chunks []byte) {
		s := newScript(greeting(chunks))
		c := &client{conn: newConn(s), results: make(chan command, 1), done: make(chan struct{})}
		c.run()
		if c.err == nil || !s.closed {
			t.Errorf("got %v and closed %t, want an error and true", c.err, s.closed)
		}
	})
}

func TestOnlyARecycledFrameIsOverwritten(t *testing.T) {
	var sent []message
	for _, last := range []byte("abc") {
		sent = append(sent, message{kind: typeVideo, body: append([]byte("\x17\x01\x00\x00\x00\x00\x00\x00\x02\x65"), last)})
	}
	_, r := publishing(wire(sent...))
	first := must(r.Read())
	r.(bridge.Recycler).Recycle()
	second, third := must(r.Read()), must(r.Read())
	if got := string([]byte{first.Data[5], second.Data[5], third.Data[5]}); got != "bbc" {
		t.Errorf("got %s, want bbc", got)
	}
}
