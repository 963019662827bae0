package negotiate_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

func TestProposalAnswers(t *testing.T) {
	answerToAll := string(testdata(t, "answer-to-all-codecs.sdp"))
	offer := negotiate.Propose(nil)
	got, err := offer.ReadAnswer([]byte(answerToAll))
	if err != nil {
		t.Fatal(err)
	}
	var taken []string
	for _, s := range got.Sections {
		for _, c := range s.Codecs {
			var feedback []string
			for _, f := range c.RTCPFeedback {
				feedback = append(feedback, f.Type+f.Parameter)
			}
			taken = append(taken, s.MID+" "+c.MimeType+" "+strings.Join(feedback, ","))
		}
	}
	// Transport-cc needs an extension that the answer lacks, and format 120 was not
	// offered.
	want := []string{"0 audio/opus ", "0 audio/PCMU ", "1 video/VP8 nack", "1 video/H264 "}
	if !slices.Equal(taken, want) {
		t.Errorf("got %q, want %q", taken, want)
	}
	if rtx := []uint8{got.Sections[1].Codecs[0].RTXPayloadType, got.Sections[1].Codecs[1].RTXPayloadType}; rtx[0] != 104 || rtx[1] != 0 {
		t.Errorf("got RTX payload types %v, want [104 0]", rtx)
	}
	for name, tc := range map[string]struct{ from, to, problem string }{
		"nothing":             {answerToAll, "", negotiate.ProblemMalformed},
		"no fingerprint":      {"a=fingerprint", "a=x", negotiate.ProblemMalformed},
		"wrong kind":          {"m=audio", "m=video", negotiate.ProblemMalformed},
		"another mid":         {"mid:1", "mid:2", negotiate.ProblemMalformed},
		"one section":         {answerToAll[strings.Index(answerToAll, "m=video"):], "", negotiate.ProblemMalformed},
		"sendrecv":            {"a=recvonly", "a=sendrecv", negotiate.ProblemDirection},
		"all rejected":        {" 9 UDP", " 0 UDP", negotiate.ProblemDirection},
		"none of our formats": {"rtpmap:", "rtpmap:1", negotiate.ProblemNoCommonCodec},
		"no common transport": {"a=group:BUNDLE 0 1\n", "", negotiate.ProblemNoBundle},
		"ice-lite":            {"t=0 0\n", "t=0 0\na=ice-lite\n", negotiate.ProblemICE},
	} {
		text := strings.ReplaceAll(answerToAll, tc.from, tc.to)
		if name == "none of our formats" { // PCMU needs no rtpmap
			text = strings.Replace(text, " 96 0\n", " 96\n", 1)
		}
		if _, err := offer.ReadAnswer([]byte(text)); problem(t, err) != tc.problem {
			t.Errorf("%s: got %v, want %s", name, err, tc.problem)
		}
	}
	// Pion omits the mid of a rejected section.
	rejected := strings.NewReplacer("m=video 9", "m=video 0", "a=mid:1\n", "", "BUNDLE 0 1", "BUNDLE 0").Replace(answerToAll)
	if got, err = offer.ReadAnswer([]byte(rejected)); err != nil || got.Sections[1].MID != "1" {
		t.Errorf("a rejected section without a mid: got %+v, %v", got, err)
	}
}

func TestAnswerRejectsWithoutFormats(t *testing.T) {
	audio, _, _ := strings.Cut(strings.Replace(string(testdata(t, "answer-to-all-codecs.sdp")), "BUNDLE 0 1", "BUNDLE 0", 1), "m=video")
	for port, valid := range map[string]bool{"0": true, "9": false} {
		got, err := negotiate.Propose(nil).ReadAnswer([]byte(audio + "m=video " + port + " UDP/TLS/RTP/SAVPF\na=mid:1\n"))
		if (err == nil) != valid || valid && got.Played("video") >= 0 {
			t.Errorf("port %s: got %v, want valid=%t and no video", port, err, valid)
		}
	}
}

// A proposal lists only the published codecs, or all codecs of a kind that is not
// published.
func TestProposalListsPublishedCodecs(t *testing.T) {
	names := func(o *negotiate.Offer, section int) (out []string) {
		for _, c := range o.Sections[section].Codecs {
			out = append(out, strings.TrimPrefix(c.MimeType, o.Sections[section].Kind+"/"))
		}
		return out
	}
	vp9 := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP9, ClockRate: 90000, SDPFmtpLine: "profile-id=2"}
	for _, tc := range []struct {
		name         string
		live         []webrtc.RTPCodecCapability
		audio, video []string
	}{
		{"nothing", nil, []string{"opus", "G722", "PCMU", "PCMA"}, []string{"H264", "H264", "H264", "VP8", "VP9", "VP9", "AV1", "H265"}},
		{"opus alone", []webrtc.RTPCodecCapability{opus}, []string{"opus"}, []string{"H264", "H264", "H264", "VP8", "VP9", "VP9", "AV1", "H265"}},
		{"VP9 of profile 2", []webrtc.RTPCodecCapability{opus, vp9}, []string{"opus"}, []string{"VP9"}},
		{"High", []webrtc.RTPCodecCapability{h264Capability("64001f", 1)}, []string{"opus", "G722", "PCMU", "PCMA"}, []string{"H264", "H264", "H264"}},
	} {
		o := negotiate.Propose(tc.live)
		if got := names(o, 0); !slices.Equal(got, tc.audio) {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.audio)
		}
		if got := names(o, 1); !slices.Equal(got, tc.video) {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.video)
		}
	}
	high := negotiate.Propose([]webrtc.RTPCodecCapability{h264Capability("64001f", 1)})
	if got := high.Sections[1].Codecs[0].SDPFmtpLine; !strings.Contains(got, "64001f") {
		t.Errorf("got %q first, want the published High profile", got)
	}
	seen := map[uint8]bool{}
	for _, s := range negotiate.Propose(nil).Sections {
		for _, c := range s.Codecs {
			for _, pt := range []uint8{c.PayloadType, c.RTXPayloadType} {
				if seen[pt] && pt != 0 || pt >= 64 && pt < 96 || pt > 127 {
					t.Errorf("%s has the duplicate or invalid payload type %d", c.MimeType, pt)
				}
				seen[pt] = true
			}
		}
	}
}

// FuzzAnswer checks that any answer is either refused with a problem or restricted to
// what was offered.
func FuzzAnswer(f *testing.F) {
	seed(f, "offers/*.sdp", "fixtures/*.sdp")
	f.Add(testdata(f, "answer-to-all-codecs.sdp"))
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, live := range [][]webrtc.RTPCodecCapability{nil, {h264Capability("42e01f", 1), opus}} {
			offer := negotiate.Propose(live)
			got, err := offer.ReadAnswer(body)
			problem(t, err)
			if err != nil {
				continue
			}
			if len(got.Sections) != len(offer.Sections) {
				t.Fatalf("got %d sections, want as many as offered", len(got.Sections))
			}
			for i, s := range got.Sections {
				for _, c := range s.Codecs {
					if s.MID != "" && !slices.ContainsFunc(offer.Sections[i].Codecs, func(o negotiate.Codec) bool {
						return o.PayloadType == c.PayloadType && o.MimeType == c.MimeType
					}) && s.Direction == "recvonly" {
						t.Errorf("%s %d was not offered", c.MimeType, c.PayloadType)
					}
				}
			}
		}
	})
}
