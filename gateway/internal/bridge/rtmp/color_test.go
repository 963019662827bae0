package rtmp

import (
	"testing"

	"github.com/sluicemedia/sluice/recording/recordingtest"
)

func TestVP9HeaderStatesTheColor(t *testing.T) {
	const record = "\x00\x0a\x83\x01\x01\x01\x00\x00"
	for _, header := range []string{record, "\x01\x00\x00\x00" + record} {
		var v videoTrack
		if _, err := v.decode([]byte("\x90vp09" + header)); err != nil {
			t.Fatal(err)
		}
		f, err := v.decode([]byte("\x91vp09\x82\x49\x83\x42\x00\x27\xf0\x16\x70"))
		if err != nil || f.Format.Color != recordingtest.Full709 {
			t.Errorf("header %x: got %+v and %v, want the color %v", header, f.Format, err, recordingtest.Full709)
		}
	}
}
