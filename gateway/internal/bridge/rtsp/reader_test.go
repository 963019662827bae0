package rtsp

import (
	"runtime"
	"testing"
	"weak"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

func TestReaderDoesNotKeepAReturnedFrame(t *testing.T) {
	r := &reader{ready: []bridge.Frame{{Data: make([]byte, 1<<20)}}}
	f, err := r.Read()
	if err != nil {
		t.Fatal(err)
	}
	data := weak.Make(&f.Data[0])
	runtime.GC()
	if data.Value() != nil {
		t.Error("the frame is still in memory")
	}
	runtime.KeepAlive(r)
}
