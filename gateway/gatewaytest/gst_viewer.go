//go:build linux

package gatewaytest

import (
	_ "embed"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
)

//go:embed gst_viewer.py
var gstViewerScript string

// GStreamerViewer is a webrtcbin that plays a WHEP URL and decodes H264, VP8 and Opus.
type GStreamerViewer struct {
	*Process

	mu      sync.Mutex // guards the fields below
	session string
	frames  map[string]bool // by checksum
	audible int
}

// StartGStreamerViewer plays until the end of the test, with one transceiver for each of
// the RTP caps. libnice uses no loopback address, so the node must be in a namespace too.
func StartGStreamerViewer(t testing.TB, n *Namespace, url string, caps ...string) *GStreamerViewer {
	t.Helper()
	root := filepath.Join(Tools(t), "clients", "root")
	args := append([]string{
		"-i", "HOME=/tmp", "LD_LIBRARY_PATH=" + libraries(t, root),
		Tool(t, "chroot"), root, "/usr/bin/python3", "-c", gstViewerScript, url,
	}, caps...)
	v := &GStreamerViewer{frames: map[string]bool{}}
	v.Process = StartProcess(t, "webrtcbin", n.Command(t.Context(), "env", args...), v.line)
	return v
}

func (v *GStreamerViewer) line(line string) (keep bool) {
	const silence = 1000 // of 32767
	v.mu.Lock()
	defer v.mu.Unlock()
	switch kind, value, _ := strings.Cut(line, " "); kind {
	case "session":
		v.session = value
	case "video":
		v.frames[value] = true
	case "audio":
		if peak, err := strconv.Atoi(value); err == nil && peak > silence {
			v.audible++
		}
	default:
		return true
	}
	return false
}

// SessionURL returns the Location of the viewer's session, or "" before the answer.
func (v *GStreamerViewer) SessionURL() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.session
}

// Decoded returns the numbers of distinct video frames and of audio buffers that are not silent.
func (v *GStreamerViewer) Decoded() (frames, audible int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return len(v.frames), v.audible
}
