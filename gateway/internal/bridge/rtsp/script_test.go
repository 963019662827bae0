package rtsp

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/ts"
	"github.com/sluicemedia/sluice/gateway/test/frametest"
)

// script is a Dialer whose successive connections receive fixed bytes.
type script struct {
	bridge.Dialer
	inputs []string
	sent   strings.Builder // the addresses and the requests
}

type scriptConn struct {
	net.Conn
	in  io.Reader
	out io.Writer
}

func (c scriptConn) Read(b []byte) (int, error)  { return c.in.Read(b) }
func (c scriptConn) Write(b []byte) (int, error) { return c.out.Write(b) }
func (scriptConn) SetDeadline(time.Time) error   { return nil }
func (scriptConn) Close() error                  { return nil }

func (s *script) DialContext(_ context.Context, network, address string) (net.Conn, error) {
	if len(s.inputs) == 0 {
		return nil, bridge.ErrAddress
	}
	fmt.Fprintln(&s.sent, network, address)
	c := scriptConn{in: strings.NewReader(s.inputs[0]), out: &s.sent}
	s.inputs = s.inputs[1:]
	return c, nil
}

func (s *script) DialTLSContext(ctx context.Context, _, address string) (net.Conn, error) {
	return s.DialContext(ctx, "tls", address)
}

func (s *script) pull(ctx context.Context, scheme string) ([]bridge.Frame, error) {
	r, err := Pull(ctx, s, remote(scheme+"://admin@camera.test/marker", "marker"))
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return readAll(r)
}

const (
	okResponse = "RTSP/1.0 200 OK\r\nSession: 1\r\nTransport: RTP/AVP/TCP\r\n\r\n"
	sps, pps   = "6742e01fda0a3640", "68ce3c80"
	keyframe   = "00000008" + sps + "00000004" + pps + "000000026588"
)

// setup returns the responses up to the one for a second SETUP or for PLAY.
func setup(sections string) string {
	sdp := "v=0\no=- 0 0 IN IP4 127.0.0.1\ns=-\nt=0 0\n" + sections
	return fmt.Sprintf("%sRTSP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s%[1]s%[1]s", okResponse, len(sdp), sdp)
}

func section(kind, rtpmap, fmtp string) string {
	return fmt.Sprintf("m=%s 0 RTP/AVP 96\na=rtpmap:96 %s\na=fmtp:96 %s\n", kind, rtpmap, fmtp)
}

func interleave(channel byte, p interface{ Marshal() ([]byte, error) }) string {
	b, _ := p.Marshal()
	return string(append([]byte{'$', channel, byte(len(b) >> 8), byte(len(b))}, b...))
}

func rtpPacket(channel byte, seq uint16, timestamp uint32, payload string) string {
	b, _ := hex.DecodeString(payload)
	return interleave(channel, &rtp.Packet{Version: 2, Marker: true, PayloadType: 96, SequenceNumber: seq, Timestamp: timestamp, Payload: b})
}

// report says that the timestamp 0 belongs to a time.
func report(channel byte, at time.Duration) string {
	return interleave(channel, &rtcp.SenderReport{NTPTime: 1<<62 + uint64(at.Seconds()*(1<<32))})
}

var (
	pcma       = section("audio", "PCMA/8000", "")
	twoTracks  = setup(section("video", "JPEG/90000", "") + pcma)
	aacSection = section("audio", "mpeg4-generic/16000", "config=1408; SizeLength=13; IndexLength=3; IndexDeltaLength=3")
	mp3Frame   = "fff314c0" + strings.Repeat("00", 20)
)

var streams = map[string]struct{ input, want string }{
	"start codes in a packet": {
		setup(section("video", "H264/90000", "")) + rtpPacket(0, 1, 0, sps+"00000001"+pps+"000000016588") + rtpPacket(0, 2, 3600, "419a"),
		"H264 0s " + keyframe + ",H264 40ms 00000002419a",
	},
	"start codes in the SDP, and a loss": {
		setup(section("video", "H264/90000", "sprop-parameter-sets=AAAAAWdC4B/aCjZA,AAAAAWjOPIA=")) +
			rtpPacket(0, 1, 0, "6588") + rtpPacket(0, 3, 7200, "419a") + rtpPacket(0, 4, 9000, "6588"),
		"H264 0s " + keyframe + ",H264 100ms " + keyframe,
	},
	"marked parameter sets": {
		setup(section("video", "H264/90000", "")) + rtpPacket(0, 1, 0, "419a") + rtpPacket(0, 2, 3600, sps) + rtpPacket(0, 3, 3600, pps) + rtpPacket(0, 4, 3600, "6588"),
		"H264 40ms " + keyframe,
	},
	"another payload type between frames": {
		setup(section("video", "H264/90000", "sprop-parameter-sets=Z0LgH9oKNkA=,aM48gA==")) + rtpPacket(0, 1, 0, "6588") +
			interleave(0, &rtp.Packet{Version: 2, PayloadType: 112, SequenceNumber: 2}) +
			interleave(0, &rtp.Packet{Version: 2, PayloadType: 113, SequenceNumber: 3, SSRC: 1}) + rtpPacket(0, 3, 3600, "419a"),
		"H264 0s " + keyframe + ",H264 40ms 00000002419a",
	},
	"back channel, metadata and an unsupported alternative": {
		setup(section("application", "vnd.onvif.metadata/90000", "")+section("audio", "PCMU/8000", "")+"a=sendonly\n"+section("audio", "GSM/8000", "")+pcma) +
			rtpPacket(0, 1, 0, "01"),
		"PCMA 0s 01",
	},
	"untidy responses": {
		strings.NewReplacer("\r\n", " \n", "200 OK", "200").Replace(setup(pcma)) + "\r\n" + rtpPacket(0, 1, 0, "01"), "PCMA 0s 01",
	},
	"ADTS with another rate than the SDP": {
		setup(aacSection) + rtpPacket(0, 1, 0, "fff16c40011ffc07fff16c40011ffc08"), "AAC 0s 07,AAC 128ms 08",
	},
	"all sendonly":            {setup(pcma+"a=sendonly\n") + rtpPacket(0, 1, 0, "01"), "PCMA 0s 01"},
	"G.711 at 16 kHz":         {setup(section("audio", "PCMA/16000", "")) + rtpPacket(0, 1, 0, "01"), "PCMA 0s 01"},
	"L8":                      {setup(section("audio", "L8/8000", "")) + rtpPacket(0, 1, 0, "0081"), "L16 0s 80000100"},
	"L24":                     {setup(section("audio", "L24/48000", "")) + rtpPacket(0, 1, 0, "01020304050607"), "L16 0s 01020405"},
	"G.726":                   {setup(section("audio", "G726-32/8000", "")) + rtpPacket(0, 1, 0, "1234"), "G726-32 0s 2143"},
	"AAC without parameters":  {setup(section("audio", "MPEG4-GENERIC/16000", "")) + rtpPacket(0, 1, 0, "0010000801"), "AAC 0s 01"},
	"BYE":                     {setup(pcma) + interleave(1, &rtcp.Goodbye{}) + rtpPacket(0, 1, 0, "01"), ""},
	"two frames of AAC":       {setup(aacSection) + rtpPacket(0, 1, 0, "002000080010010203"), "AAC 0s 01,AAC 64ms 0203"},
	"fragments of AAC":        {setup(aacSection) + rtpPacket(0, 1, 0, "0010001001") + rtpPacket(0, 2, 0, "0010001002"), "AAC 0s 0102"},
	"AAC with ADTS":           {setup(aacSection) + rtpPacket(0, 1, 0, "00100040fff16040011ffc07"), "AAC 0s 07"},
	"ADTS without AU headers": {setup(aacSection) + rtpPacket(0, 1, 0, "fff16040011ffc07"), "AAC 0s 07"},
	"ADTS with a checksum": {
		setup(aacSection) + rtpPacket(0, 1, 0, "00100050fff06040015ffcabcd07") + rtpPacket(0, 2, 1024, "fff06040015ffcabcd08"), "AAC 0s 07,AAC 64ms 08",
	},
	"audio changes to another announced type": {
		setup(strings.Replace(pcma, "AVP 96", "AVP 96 0", 1)) + rtpPacket(0, 1, 0, "01") +
			strings.Repeat(interleave(0, &rtp.Packet{Version: 2, Payload: []byte{2}}), audioTypeRun),
		"PCMA 0s 01,PCMU 0s 02",
	},
	"LATM": {setup(section("audio", "MP4A-LATM/48000/2", "cpresent=0;config=400023203fc0")) + rtpPacket(0, 1, 0, "020102"), "AAC 0s 0102"},
	"MP3 at 24 kHz": {
		setup(section("audio", "MPA/90000", "")) + rtpPacket(0, 1, 0, "00000000"+mp3Frame+mp3Frame),
		"MP3 0s " + mp3Frame + ",MP3 24ms " + mp3Frame,
	},
	"reports first": {
		twoTracks + report(1, 0) + report(3, 3*time.Second) + rtpPacket(0, 1, 0, "01") + rtpPacket(2, 1, 0, "01"),
		"JPEG 0s ,PCMA 3s 01",
	},
	"wrong reports": {
		twoTracks + report(1, 0) + report(3, time.Hour) + rtpPacket(0, 1, 0, "01") + rtpPacket(2, 1, 0, "01"),
		"JPEG 0s ,PCMA 0s 01",
	},
	"reports move the video, not the audio": {
		twoTracks + rtpPacket(0, 1, 0, "01") + rtpPacket(2, 1, 0, "01") + report(1, time.Second/8) + report(3, 0) + rtpPacket(2, 2, 800, "02") + rtpPacket(0, 2, 18000, "03"),
		"JPEG 0s ,PCMA 0s 01,PCMA 100ms 02,JPEG 325ms ",
	},
}

func TestStreams(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, c := range streams {
			all, err := (&script{inputs: []string{c.input}}).pull(t.Context(), "rtsp")
			var got []string
			for _, f := range all {
				got = append(got, fmt.Sprintf("%s %v %x", f.Format.Codec, f.PTS, f.Data))
			}
			if strings.Join(got, ",") != c.want || !errors.Is(err, io.EOF) {
				t.Errorf("%s: got %q and %v, want %q and EOF", name, got, err, c.want)
			}
		}
	})
}

func TestTransportStream(t *testing.T) {
	muxer, _ := ts.NewMuxer(frametest.AAC, frametest.H264)
	input, want := setup(section("video", "MP2T/90000", "")), frametest.Clip(5)
	for i, f := range want {
		b, _ := muxer.Mux(f)
		input += rtpPacket(0, uint16(i), 0, hex.EncodeToString(b))
	}
	got, _ := (&script{inputs: []string{input}}).pull(t.Context(), "rtsp")
	frametest.Want(t, got, want)
}

func TestJoinedUnitsOfH265(t *testing.T) {
	const rest = "\x0c\x00\x00\x00\x01\x42\x01\x55"
	for _, payloads := range [][]string{{"\x40\x01" + rest}, {"\x62\x01\xa0" + rest[:3], "\x62\x01\x60" + rest[3:]}} {
		v := newVideo(encoding{video: true, name: "H265", rate: 90000}).(*video)
		var units [][]byte
		for i, payload := range payloads {
			p := rtp.Packet{SequenceNumber: uint16(i), Payload: []byte(payload)}
			units, _ = v.split(p)
			v.previous = p.Header
		}
		if got, want := fmt.Sprintf("%x", units), "[40010c 420155]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func moved(location string) string {
	return okResponse + "RTSP/1.0 302 Moved\r\nLocation: " + location + "\r\n\r\n"
}

func TestRedirect(t *testing.T) {
	const challenge = "RTSP/1.0 401 Unauthorized\r\nWWW-Authenticate: Basic realm=\"x\"\r\n\r\n"
	for _, c := range []struct {
		scheme, location, dial string
		want                   error
	}{
		{"rtsp", "/other", "tcp camera.test:554", io.EOF},
		{"rtsp", "rtsps://camera.test/", "tls camera.test:322", io.EOF},
		{"rtsp", "rtsp://other.test:8554/", "tcp other.test:8554", bridge.ErrUnauthorized},
		{"rtsp", "rtsp://CAMERA.test:554/other", "tcp CAMERA.test:554", io.EOF},
		{"rtsp", "rtsp://camera.test:8554/", "tcp camera.test:8554", bridge.ErrUnauthorized},
		{"rtsp", "rtsps://camera.test:8322/", "tls camera.test:8322", bridge.ErrUnauthorized},
		{"rtsps", "//camera.test:554/", "tls camera.test:554", bridge.ErrUnauthorized},
		{"rtsps", "rtsp://camera.test/", "tls camera.test:322", bridge.ErrTLS},
		{"rtsp", "http://camera.test/", "", bridge.ErrMalformed},
	} {
		s := &script{inputs: []string{moved(c.location), challenge + setup(pcma)}}
		_, err := s.pull(t.Context(), c.scheme)
		if sent := s.sent.String(); !errors.Is(err, c.want) || !strings.Contains(sent, c.dial) || strings.Contains(sent, "Authorization") != errors.Is(c.want, io.EOF) {
			t.Errorf("%s: got %v, want %v, after\n%s", c.location, err, c.want, sent)
		}
	}
}

const digestChallenge = "RTSP/1.0 401 Unauthorized\r\nWWW-Authenticate: Digest realm=\"r\", nonce=\"n\", qop=\"auth\", opaque=\"o\"\r\n\r\n"

func TestHeadersOfTeardown(t *testing.T) {
	s := &script{inputs: []string{digestChallenge + strings.ReplaceAll(setup(pcma), "Session: 1", "Session: 1;timeout=60 ")}}
	_, err := s.pull(t.Context(), "rtsp")
	_, got, _ := strings.Cut(s.sent.String(), "TEARDOWN")
	for _, want := range []string{"Session: 1\r", `opaque="o"`, "qop=auth, nc=00000005"} {
		if !strings.Contains(got, want) {
			t.Errorf("got %q after %v, want %q in it", got, err, want)
		}
	}
}

func TestTLSDoesNotFallBackToUDP(t *testing.T) {
	s := &script{inputs: slices.Repeat([]string{strings.ReplaceAll(setup(pcma), "/TCP", "")}, 2)}
	if _, err := s.pull(t.Context(), "rtsps"); !errors.Is(err, bridge.ErrRefused) || len(s.inputs) != 1 {
		t.Errorf("got %v after\n%s\nwant ErrRefused after one connection", err, &s.sent)
	}
}

func TestMalformed(t *testing.T) {
	for name, input := range map[string]string{
		"redirect loop":   moved("/marker"),
		"invalid request": "OPTIONS marker RTSP/1.0\r\n\r\n",
		"large body":      "RTSP/1.0 200 marker\r\nContent-Length: 999999999\r\n\r\n",
		"invalid SDP":     setup("marker\n"),
		"invalid control": setup(pcma + "a=control:%marker\n"),
		"large frame":     setup(section("video", "VP8/90000", "")) + strings.Repeat(rtpPacket(0, 1, 0, strings.Repeat("00", 60000)), 140),
	} {
		_, err := (&script{inputs: slices.Repeat([]string{input}, 10)}).pull(t.Context(), "rtsp")
		if !errors.Is(err, bridge.ErrMalformed) || strings.Contains(err.Error(), "marker") {
			t.Errorf("%s: got %v, want ErrMalformed without the server's text", name, err)
		}
	}
}

func FuzzPull(f *testing.F) {
	for _, c := range streams {
		f.Add(c.input)
	}
	f.Add(moved("/other"))
	f.Add(digestChallenge + setup(pcma))
	f.Add(setup(section("audio", "MP4A-LATM/90000", "")) + rtpPacket(0, 1, 0, "200011901fe00808"))
	f.Fuzz(func(t *testing.T, input string) {
		all, err := (&script{inputs: []string{input}}).pull(t.Context(), "rtsp")
		if strings.Contains(err.Error(), "marker") {
			t.Errorf("the error has the secret: %v", err)
		}
		for _, frame := range all {
			if frame.Format == nil || frame.Format.Codec == bridge.AAC && len(frame.Format.Config) == 0 {
				t.Errorf("got the format %v", frame.Format)
			}
		}
	})
}
