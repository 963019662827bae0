//go:build e2e && long && linux

package doctest

import "testing"

func TestManualTranscoding(t *testing.T) {
	p := openPage(t, "docs/transcoding.md")
	p.skip("docker build", "it needs Docker")
	p.skip("sluice doctor", "its trial encode would compete with the job for the CPU")
	key := p.initialize()
	node := p.node(serveConfig)
	p.run("--transcode auto")
	p.spawn(`ffmpeg -re -f lavfi -i testsrc2=size=1280x720:rate=10 -c:v libx264 -profile:v baseline -preset ultrafast -tune zerolatency \
		-g 20 -b:v 2M -ts_buffer_size 4000000 -f whip -authorization "$SLUICE_TOKEN" ` + local + "/whip/demo")
	p.awaitLive(local+"/v1/rooms/demo", key, "H264")
	p.sh("sluice rooms update demo --hls --public && curl -fsS " + local + "/hls/demo/index.m3u8") // stands for a viewer
	p.awaitBody(local+"/v1/rooms/demo/publications/main", key, `"height":180`)
	p.awaitBody(local+"/v1/rooms/demo/publications/main", key, `"state":"running"`)
	p.run("jq", `\{"state":"running","reason":null,"node":`, `\["","H264",1280,720\]`, `\["t360","H264",640,360\]`, `\["t180","H264",320,180\]`)
	node.stop()
	p.serveWith("transcode-ladder").stop()
	p.serveWith("h264_vaapi").stop() // the device is not opened before the first job
}
