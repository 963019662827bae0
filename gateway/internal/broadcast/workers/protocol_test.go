package workers

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

// requestText is what nodes of every release must understand.
const requestText = `{"room":"talk","publication":"main","source_codec":"H264","width":160,"height":90,"config":"AQI=","fps":15,` +
	`"codec":"VP8","rungs":[{"width":80,"height":44,"bitrate":50000}],"key_interval":30,"start":10000}`

func requestBytes(text string) []byte {
	return message{kind: msgRequest, data: []byte(text)}.appendTo(nil)
}

func TestWireFormat(t *testing.T) {
	want := request{"talk", "main", encoder.Spec{
		Source: frames.Track{Kind: "video", Codec: frames.H264, Width: 160, Height: 90, Config: []byte{1, 2}},
		FPS:    15, Codec: frames.VP8, Rungs: []encoder.Rung{{Width: 80, Height: 44, Bitrate: 50_000}}, KeyInterval: 30, Start: 10_000,
	}}
	if got := string(want.message().data); got != requestText {
		t.Errorf("got %s, want %s", got, requestText)
	}
	if got, err := readRequest(bytes.NewReader(requestBytes(requestText))); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v and %v, want %+v", got, err, want)
	}
	if got, want := string(frameMessage(2, 258, true, []byte("ab")).appendTo(nil)), "\x06\x02\x00\x00\x00\x00\x00\x00\x01\x02\x00\x00\x00\x02ab"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestInvalidRequests(t *testing.T) {
	change := func(from, to string) []byte { return requestBytes(strings.Replace(requestText, from, to, 1)) }
	for name, data := range map[string][]byte{
		"unknown field": change(`"fps"`, `"filter":"x","fps"`),
		"room":          change("talk", "a b"),
		"publication":   change("main", ""),
		"codec":         change("VP8", "copy"),
		"upward":        change(`"width":80`, `"width":800`),
		"not JSON":      change("{", ""),
		"large":         requestBytes(requestText + strings.Repeat(" ", maxControlSize)),
		"frame first":   frameMessage(0, 0, true, []byte(requestText)).appendTo(nil),
		"large frame":   frameMessage(0, 0, true, make([]byte, frameio.MaxFrameSize+1)).appendTo(nil)[:headerSize],
		"negative time": frameMessage(0, -1, true, nil).appendTo(nil),
		"unknown type":  message{kind: 99}.appendTo(nil),
	} {
		if _, err := readRequest(bytes.NewReader(data)); !errors.Is(err, encoder.ErrInvalid) {
			t.Errorf("%s: got %v, want ErrInvalid", name, err)
		}
	}
	if _, err := readMessage(bytes.NewReader(requestBytes("x")[:headerSize])); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("truncated: got %v, want io.ErrUnexpectedEOF", err)
	}
}

func TestErrorsKeepTheirIdentity(t *testing.T) {
	for _, r := range reasons {
		got := errorMessage(fmt.Errorf("%w: %s", r.err, strings.Repeat("\x00", 4*maxDetail))).asError()
		if !errors.Is(got, r.err) || reasonOf(got) != r.name || len(got.Error()) > maxDetail {
			t.Errorf("%s: got the reason %s and %d bytes", r.name, reasonOf(got), len(got.Error()))
		}
	}
}

func FuzzMessages(f *testing.F) {
	f.Add(frameMessage(1, 5, false, []byte("frame")).appendTo(requestBytes(requestText)))
	f.Add(errorMessage(errDraining).appendTo(nil))
	f.Fuzz(func(t *testing.T, data []byte) {
		if r, err := readRequest(bytes.NewReader(data)); err == nil {
			if _, err := readRequest(bytes.NewReader(r.message().appendTo(nil))); err != nil {
				t.Errorf("an accepted request fails when it is encoded again: %v", err)
			}
		}
		var again []byte
		for r := bytes.NewReader(data); ; {
			m, err := readMessage(r)
			if err != nil {
				break
			}
			again = m.appendTo(again)
			if m.asError() == nil {
				t.Error("asError returned nil")
			}
		}
		if !bytes.HasPrefix(data, again) {
			t.Error("the messages differ when they are encoded again")
		}
	})
}
