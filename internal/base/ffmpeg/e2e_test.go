//go:build e2e && linux

package ffmpeg_test

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestE2EProbe(t *testing.T) {
	for _, path := range gatewaytest.FFmpegs(t) {
		tool := ffmpeg.New(path, nil)
		info, err := tool.Probe(t.Context())
		if err != nil || info.Version == "" || !info.HasEncoder("libx264") || !info.HasDecoder("h264") || info.HasEncoder("h264") || info.HasDecoder("=") {
			t.Errorf("%s: got version %q and error %v, or wrong codecs", path, info.Version, err)
		}
		before := tool.CPU()
		if _, err := tool.Probe(t.Context()); err != nil || tool.CPU() != before {
			t.Errorf("%s: the second probe ran ffmpeg or failed (%v)", path, err)
		}
	}
}

// Two inputs are copied to the two outputs crosswise, through descriptors and through the
// connections that replace them on Windows.
func TestE2ESeveralPipes(t *testing.T) {
	const raw = "-probesize 32 -protocol_whitelist pipe -f rawvideo -pixel_format gray -video_size 16x16 -i "
	const copied = " -c copy -flush_packets 1 -f rawvideo "
	args := "-nostdin -v error " + raw + ffmpeg.InputURL(0) + " " + raw + ffmpeg.InputURL(1) +
		" -map 1" + copied + ffmpeg.OutputURL(0) + " -map 0" + copied + ffmpeg.OutputURL(1)
	for _, path := range gatewaytest.FFmpegs(t)[testwait.Size(1, 0):] {
		for _, loopback := range []bool{false, true} {
			tool := ffmpeg.New(path, nil)
			tool.UseLoopback(loopback)
			p, err := tool.Start(t.Context(), ffmpeg.Command{Name: "test", Args: strings.Fields(args), Inputs: 2, Outputs: 2})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(p.Kill)
			data := [][]byte{bytes.Repeat([]byte{1}, 3*256), bytes.Repeat([]byte{2}, 5*256)}
			for i, in := range p.In {
				if _, err := in.Write(data[i]); err != nil {
					t.Fatal(err, p.Wait())
				}
				in.Close()
			}
			for i, out := range p.Out {
				if got, err := io.ReadAll(out); err != nil || !bytes.Equal(got, data[1-i]) {
					t.Errorf("%s, loopback %v: output %d has %d bytes (%v), want %d", path, loopback, i, len(got), err, len(data[1-i]))
				}
			}
			if err := p.Wait(); err != nil {
				t.Errorf("%s, loopback %v: %v", path, loopback, err)
			}
		}
	}
}

func TestE2EExitReleasesUnopenedLoopback(t *testing.T) {
	tool := ffmpeg.New(gatewaytest.FFmpegs(t)[0], nil)
	tool.UseLoopback(true)
	p, err := tool.Start(t.Context(), ffmpeg.Command{Name: "test", Args: []string{"-no_such_option"}, Inputs: 2, Outputs: 2})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	_, writeErr := p.In[1].Write([]byte{1})
	_, readErr := p.Out[1].Read(make([]byte, 1))
	if writeErr == nil || readErr == nil || !strings.Contains(p.Wait().Error(), "no_such_option") {
		t.Errorf("got %v from the write, %v from the read and %v from Wait", writeErr, readErr, p.Wait())
	}
}
