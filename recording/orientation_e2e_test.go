//go:build e2e

package recording_test

import (
	"testing"
	"time"

	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/recording/recordingtest"
)

// ffmpeg must show a recording as the publisher's orientation extension says. The
// first few frames have another orientation, and only keyframes repeat the extension.
func TestOrientation(t *testing.T) {
	for _, tt := range []struct {
		codec        string
		first, value byte // of the extension
		filter       string
	}{
		{"H264", 0, 1, "transpose=clock"},
		{"H264", 1, 2, "hflip,vflip"},
		{"H264", 0, 8 | 3, "transpose=cclock"}, // from the back camera
		{"H264", 1, 0, "null"},
		{"VP8", 0, 1, "transpose=clock"},
		{"VP8", 0, 3, "transpose=cclock"},
	} {
		t.Run(tt.codec+" "+tt.filter, func(t *testing.T) {
			runFixture(t, func(b *fixture, n *node) {
				video := &sender{Clip: videoClip(b.T, tt.codec, recordingtest.Small), To: 2 * second}
				video.Edit = func(at time.Duration, f *frame) {
					value := tt.value
					if at == 0 {
						value = tt.first
					}
					if f.N == 0 || f.N == 5 {
						f.Network = func(packets []*rtp.Packet) []*rtp.Packet {
							if err := packets[len(packets)-1].SetExtension(orientationID, []byte{value}); err != nil {
								b.Error(err)
							}
							return packets
						}
					}
				}
				n.publish(video)
				id := n.start()
				b.until(3 * second)
				file := n.file(n.finish(id, 1), 0)
				firstFrame := func(args ...string) string {
					return recordingtest.FFmpeg(b.T, append(args, "-v", "error", "-frames:v", "1", "-f", "md5", "-")...)
				}
				if got, want := firstFrame("-i", file), firstFrame("-noautorotate", "-i", file, "-vf", tt.filter); got != want {
					b.Errorf("got frame hash %s, want %s as with %s", got, want, tt.filter)
				}
			})
		})
	}
}
