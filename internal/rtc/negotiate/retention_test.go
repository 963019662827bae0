package negotiate_test

import (
	"runtime"
	"testing"
	"unsafe"
	"weak"
)

// The parser's strings share one buffer of the offer's size, which no viewer should keep.
func TestViewerDoesNotRetainOffer(t *testing.T) {
	offer := parseOffer(t, singleSection("video", "recvonly", "96", "a=rtpmap:96 H264/90000\r\na=fmtp:96 packetization-mode=1\r\n"))
	_, sections, _, err := offer.AnswerViewer(sdpConfig)
	if err != nil {
		t.Fatal(err)
	}
	fingerprints, text := offer.Fingerprints, weak.Make(unsafe.StringData(offer.UFrag))
	runtime.GC()
	runtime.GC() // the parser has a sync.Pool
	if text.Value() != nil {
		t.Error("the sections or fingerprints keep the offer's text alive")
	}
	runtime.KeepAlive(sections)
	runtime.KeepAlive(fingerprints)
}
