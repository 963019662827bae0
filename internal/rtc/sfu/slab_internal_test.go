package sfu

import (
	"runtime"
	"testing"
	"weak"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// Only keyframes may have an extension, so one slab of elements could outlive many of payloads.
func TestRareExtensionsKeepNoOldPayloads(t *testing.T) {
	s := slab{size: videoSlab}
	value := append(s.bytes(4), 1, 2, 3, 4)
	old := weak.Make(&value[0])
	s.packet().Extensions = s.elements([]packet.HeaderExtension{{Kind: packet.ExtensionColorSpace, Value: value}})
	for range 2 * slabPackets {
		s.packet().Payload = s.bytes(1000)
	}
	runtime.GC()
	if old.Value() != nil {
		t.Error("got a payload slab that no packet uses, want it freed")
	}
	runtime.KeepAlive(&s)
}
