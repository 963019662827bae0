//go:build e2e && linux && !race

package greedy_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/dtlsclient"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// description is what a peer uses of the node's SDP.
type description struct {
	ufrag, password      string
	audioType, videoType uint8
}

var (
	ufragLine    = regexp.MustCompile(`a=ice-ufrag:(\S+)`)
	passwordLine = regexp.MustCompile(`a=ice-pwd:(\S+)`)
	opusLine     = regexp.MustCompile(`a=rtpmap:(\d+) opus`)
	h264Line     = regexp.MustCompile(`a=rtpmap:(\d+) H264`)
)

func parseDescription(sdp string) description {
	find := func(line *regexp.Regexp) string {
		if match := line.FindStringSubmatch(sdp); match != nil {
			return match[1]
		}
		return "0"
	}
	audioType, _ := strconv.Atoi(find(opusLine))
	videoType, _ := strconv.Atoi(find(h264Line))
	return description{find(ufragLine), find(passwordLine), uint8(audioType), uint8(videoType)}
}

// describe returns the peer's SDP. Each media section ends with the extra lines.
func (p *peer) describe(direction string, audioType, videoType uint8, extra string) string {
	sdp, setup := "v=0\no=- 1 2 IN IP4 127.0.0.1\ns=-\nt=0 0\na=group:BUNDLE 0 1\n", "active"
	if p.isLite {
		sdp += "a=ice-lite\n"
	}
	section := func(kind string, mid int, payloadType uint8, codec string, ssrc int) {
		sdp += fmt.Sprintf("m=%s 9 UDP/TLS/RTP/SAVPF %d\nc=IN IP4 0.0.0.0\na=mid:%d\na=%s\na=rtcp-mux\n", kind, payloadType, mid, direction)
		sdp += fmt.Sprintf("a=ice-ufrag:%s\na=ice-pwd:%s\na=setup:%s\n", p.ufrag, icePassword, setup)
		sdp += fmt.Sprintf("a=fingerprint:sha-256 %s\n", dtlsclient.Fingerprint(dtlsCertificate().Certificate[0]))
		sdp += fmt.Sprintf("a=rtpmap:%d %s\na=rtcp-fb:%[1]d nack\n", payloadType, codec)
		if direction == "sendonly" {
			sdp += fmt.Sprintf("a=msid:test %s\na=ssrc:%d cname:test\n", kind, ssrc)
		}
		sdp += extra
	}
	section("audio", 0, audioType, "opus/48000/2", audioSSRC)
	section("video", 1, videoType, "H264/90000", videoSSRC)
	sdp += fmt.Sprintf("a=fmtp:%d level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f\n", videoType)
	return strings.ReplaceAll(sdp, "\n", "\r\n")
}

const offeredAudio, offeredVideo = 111, 102 // payload types

// offer posts the peer's offer to a path below /whip or /whep, and returns the session's URL.
func (p *peer) offer(ctx context.Context, c client, path, extra string) (string, error) {
	direction := "recvonly"
	if strings.HasPrefix(path, "/whip/") {
		direction = "sendonly"
	}
	r := c.do(ctx, "POST", path, p.describe(direction, offeredAudio, offeredVideo, extra))
	p.remote = parseDescription(r.body)
	return r.location, r.err()
}

// dial opens a session, with media over "udp" or "tcp". The caller must call Close.
func (p *peer) dial(ctx context.Context, c client, path, network string) error {
	if _, err := p.offer(ctx, c, path, ""); err != nil {
		return err
	}
	conn, err := c.DialContext(ctx, network, c.node.addresses["media"])
	if err != nil {
		return err
	}
	if socket, ok := conn.(*net.UDPConn); ok {
		_ = socket.SetReadBuffer(4 << 20) // as far as the system allows
		return p.connect(ctx, socket)
	}
	return p.connect(ctx, framedConn{conn})
}

// answer serves the node's offer for a source or a destination, and returns the connected peer,
// or nil.
func (c *caller) answer(w http.ResponseWriter, r *http.Request, direction string) *peer {
	offer, err := io.ReadAll(r.Body)
	if err != nil || r.Method != http.MethodPost {
		return nil
	}
	socket, err := net.ListenUDP("udp4", &net.UDPAddr{IP: greedyIP})
	if err != nil {
		return nil
	}
	p := newPeer()
	p.isLite, p.remote = true, parseDescription(string(offer))
	candidate := fmt.Sprintf("a=candidate:1 1 udp 1 %s %d typ host\n", greedyIP, socket.LocalAddr().(*net.UDPAddr).Port)
	answer := p.describe(direction, p.remote.audioType, p.remote.videoType, candidate)
	w.Header().Set("Content-Type", "application/sdp")
	w.Header().Set("Content-Length", strconv.Itoa(len(answer)))
	w.Header().Set("Location", "/session")
	w.WriteHeader(http.StatusCreated)
	_, _ = io.WriteString(w, answer) // if the node has left, connect fails
	_ = http.NewResponseController(w).Flush()

	ctx, cancel := context.WithTimeout(c.ctx, testwait.HangGuard)
	defer cancel()
	if p.connect(ctx, &serverConn{UDPConn: socket}) != nil {
		p.Close()
		return nil
	}
	c.keep(p)
	return p
}
