package rtmp

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

func TestRequest(t *testing.T) {
	key, agent := strings.Repeat("k", 16<<10), strings.Repeat("a", maxAgentSize-1)
	connect := commandMessage(0, "connect", 1)
	connect.body = append(connect.body, data("03 000a 'fourCcList 0a 00000001 02 0004 'hvc1")...)
	connect.body = append(appendProperties(connect.body, object{{"app", "room/pub"}, {"flashVer", agent + "é"}}), 0x11, 0xff)
	s := newScript(greeting(wire(connect, commandMessage(0, "releaseStream", 2, nil, key), commandMessage(0, "FCPublish", 3, nil, key),
		commandMessage(0, "other"), commandMessage(1, "publish", 0, nil, key))))
	s.in = iotest.OneByteReader(s.in)
	want := bridge.Request{Protocol: bridge.RTMP, Room: "room", Publication: "pub", Key: key, Remote: netip.MustParseAddr("127.0.0.1"), Agent: agent}
	if got := must(Handshake(s)).Request(); got != want {
		t.Errorf("got %.300v, want %.300v", got, want)
	}
}

// badSetups returns chunks by a part of the error that they cause.
func badSetups() map[string][]byte {
	var streams []byte
	for id := range byte(maxChunkStreams + 1) {
		streams = append(append(streams, 0, id), make([]byte, 11)...)
	}
	return map[string][]byte{
		"before connect":      wire(publishKey),
		"second connect":      wire(connectRoom, connectRoom),
		"larger than 64 KiB":  data("04 000000 010001 09 01000000"),
		"more than 64 KiB":    slices.Repeat(wire(message{kind: typeData, body: make([]byte, 1<<10)}), 64),
		"16 levels":           wire(message{kind: typeCommand, body: slices.Repeat(data("0a 00000001"), maxAMFDepth+1)}),
		"1024 values":         wire(commandMessage(0, make([]any, maxAMFValues+1)...)),
		"chunk streams":       streams,
		"only for publishing": wire(connectRoom, commandMessage(1, "play", 0, nil, "key")),
	}
}

func TestBadSetup(t *testing.T) {
	for want, chunks := range badSetups() {
		s := newScript(greeting(chunks))
		if _, err := Handshake(s); err == nil || !strings.Contains(err.Error(), want) || !s.closed {
			t.Errorf("got %v and closed %t, want %q and true", err, s.closed, want)
		}
	}
}

func TestAnnouncedLengthIsNotAllocated(t *testing.T) {
	c := newConn(newScript(data(chunksOfOne + "04 000000 010000 14 00000000 02")))
	if _, err := c.receive(); !errors.Is(err, io.EOF) || c.chunks.streams[4].start.Cap() > 2 {
		t.Errorf("got %v and %d bytes, want the end and at most 2", err, c.chunks.streams[4].start.Cap())
	}
}

func TestPingsDoNotExtendTimeouts(t *testing.T) {
	for _, setup := range [][]byte{wire(connectRoom), wire(connectRoom, publishKey)} {
		synctest.Test(t, func(t *testing.T) {
			client, server := net.Pipe()
			go func() { _, _ = io.Copy(io.Discard, client) }()
			go func() {
				for _, err := client.Write(greeting(setup)); err == nil; time.Sleep(3 * time.Second) {
					_, err = client.Write(wire(eventMessage(eventPing, 0)))
				}
			}()
			start := time.Now()
			e, err := Handshake(server)
			if err == nil {
				_, err = readAll(must(e.Accept()))
			}
			if !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(start) != 10*time.Second {
				t.Errorf("got %v after %v, want a timeout after 10s", err, time.Since(start))
			}
			time.Sleep(time.Minute) // for the client to notice
		})
	}
}

func FuzzHandshake(f *testing.F) {
	f.Add(wire(connectRoom, commandMessage(1, "publish", 0, nil, "pub?token=a%2F")))
	for _, chunks := range badSetups() {
		f.Add(chunks[:min(len(chunks), 2<<10)])
	}
	f.Fuzz(func(t *testing.T, chunks []byte) {
		s := newScript(greeting(chunks))
		if _, err := Handshake(s); s.closed != (err != nil) {
			t.Errorf("got %v and closed %t", err, s.closed)
		}
	})
}

func FuzzAMF(f *testing.F) {
	f.Add(appendAMF(nil, "a", 1, true, nil, object{{"b", ecmaArray{{"c", false}}}}))
	f.Add(data("0a 00000002 06 070001 0b 00000000000000000000 0c 00000001 61"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if values, err := decodeAMF(b); err == nil {
			want := appendAMF(nil, values...)
			if got := appendAMF(nil, must(decodeAMF(want))...); !bytes.Equal(got, want) {
				t.Errorf("got %x, want %x", got, want)
			}
		}
	})
}
