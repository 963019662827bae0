//go:build e2e && long && linux

package deploy_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/hlstest"
)

// TestE2EUnitRunsFFmpeg transcodes in the unit's sandbox, with both versions of ffmpeg.
// Each is mounted into the machine with its libraries.
func TestE2EUnitRunsFFmpeg(t *testing.T) {
	newer := filepath.Join(gatewaytest.Tools(t), "clients/root/usr")
	examples := filepath.Join(gatewaytest.Root(t), "deploy/systemd/examples")
	m := bootDebianWith(t, "--bind-ro=/usr:/opt/system --bind-ro='"+newer+"':/opt/newer",
		gatewaytest.Build(t), filepath.Join(gatewaytest.Root(t), "deploy/systemd/sluice.service"),
		filepath.Join(examples, "ffmpeg-priority.conf"), filepath.Join(examples, "hardware-encoder.conf"))
	m.run(`useradd --system --user-group sluice; install sluice /usr/local/bin; install -m 644 sluice.service /etc/systemd/system
		mkdir /etc/sluice; printf '%s\n' SLUICE_OPEN=true SLUICE_TRANSCODE_SLOTS=2 >/etc/sluice/sluice.env`)
	const children = "grep -ls ffmpe[g] /proc/[0-9]*/cmdline | cut -d/ -f3 | while read -r p; do grep -qs sluice.service /proc/$p/cgroup && echo $p; done || :"
	const dropIns = "install -D -m 644 -t /etc/systemd/system/sluice.service.d "
	for i, tc := range []struct{ tree, setup, nice string }{
		{"/opt/system", ":", "0"},
		{"/opt/newer", dropIns + "ffmpeg-priority.conf", "0\n5"}, // the AAC encoder keeps the node's priority
		{"/opt/system", dropIns + "hardware-encoder.conf", "0\n5"},
	} {
		tree := tc.tree
		m.run(tc.setup + "; systemctl daemon-reload")
		m.run(fmt.Sprintf(`lib=$(dirname %[1]s/lib/*/libavcodec.so.?? | head -1)
			printf '#!/bin/sh\nexec %%s --library-path %%s %[1]s/bin/ffmpeg "$@"\n' $lib/ld-linux*.so.? $lib:$lib/blas:$lib/lapack:$lib/pulseaudio >/usr/bin/ffmpeg
			chmod 755 /usr/bin/ffmpeg; systemctl restart sluice`, tree))
		room := fmt.Sprint("talk", i)
		create, err := m.ns.Client().Post(installedURL+"/v1/rooms", "application/json", strings.NewReader(`{"name":"`+room+`","transcode":"auto","hls":true}`))
		if err != nil || create.StatusCode != http.StatusCreated {
			t.Fatalf("create the room: %v, %v", create, err)
		}
		create.Body.Close()
		publisher := gatewaytest.StartFFmpeg(t, installedURL+"/whip/"+room, gatewaytest.FFmpegOptions{FPS: 15, GOP: 15, Namespace: m.ns})
		gatewaytest.Eventually(t, "a rung and AAC from "+tree, func() bool {
			status, playlist := callNode(t, m.ns, http.MethodGet, installedURL+"/hls/"+room+"/index.m3u8", "")
			if err := new(hlstest.Checker).Check("index.m3u8", []byte(playlist)); status == http.StatusOK && err != nil {
				t.Error(err)
			}
			return strings.Contains(playlist, "RESOLUTION=320x180") && strings.Contains(playlist, "mp4a")
		})
		m.expect("for p in $("+children+"); do echo $(($(cut -d' ' -f19 /proc/$p/stat) - $(cut -d' ' -f19 /proc/$("+showPID+")/stat))); done | sort -u", tc.nice)
		m.run("systemctl stop sluice")
		m.expect(children, "")
		_ = publisher.Stop() // it reports the lost session
	}
	journal := m.run("journalctl --sync; journalctl --identifier=sluice")
	if strings.Contains(journal, "warning: ffmpeg") || strings.Count(journal, "ffmpeg-priority.conf") != 1 {
		t.Errorf("want one hint at the drop-in, and no warning from the check of the settings:\n%s", journal)
	}
}
