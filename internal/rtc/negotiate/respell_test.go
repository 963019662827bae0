package negotiate_test

import (
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

// respelling rewrites the matches of a pattern without changing their meaning.
type respelling struct {
	pattern *regexp.Regexp
	rewrite func(string) string
}

func respellings() []respelling {
	rule := func(pattern string, rewrite func(string) string) respelling {
		return respelling{regexp.MustCompile(pattern), rewrite}
	}
	to := func(text string) func(string) string { return func(string) string { return text } }
	add := func(suffix string) func(string) string { return func(s string) string { return s + suffix } }
	upperValue := func(s string) string { return s[:2] + strings.ToUpper(s[2:]) }
	return []respelling{
		rule(`^[ocst]=(-|IN|0).*`, to("")),
		rule(`^o=.*`, to("o=My Camera 0x1f 1 IN IPV4 camera.local")),
		rule(`^c=.*`, to("c=IN IP4 0.0.0.0 ")),
		rule(`^a=group:.*`, add("\nc=IN IP4 0.0.0.0\nt=0 0")),
		rule(`^a=rtpmap:.*`, strings.ToLower),
		rule(`^a=(rtpmap|rtcp-fb|fingerprint|setup):.*`, upperValue),
		rule(`^a=fingerprint:.*|:BUNDLE|:FID| UDP/TLS/RTP/SAVPF`, strings.ToLower),
		rule(`^m=\w+`, upperValue),
		rule(`(?i)/48000/2$`, to("/48000")),
		rule(`(?i)/(90000|48000)$`, to("")),
		rule(`(?i)^a=rtpmap:0 PCMU/8000$`, to("")),
		rule(`packetization-mode|profile-level-id|profile-id|\bapt\b`, strings.ToUpper),
		rule(`^a=fmtp:.*`, strings.NewReplacer(";", " ; ").Replace),
		rule(`^a=fmtp:.*`, func(s string) string { return s[:2] + strings.ReplaceAll(s[2:], "=", " = ") }),
		rule(`^a=fmtp:.*`, add(";")),
		rule(`^a=[\w-]+`, upperValue),
		rule(`^a=[\w-]+:`, add(" ")),
		rule(` `, to(" \t ")),
		rule(`$`, to(" \t")),
		rule(`^`, to("  ")),
		rule(`$`, to("\n \n")),
	}
}

// respell applies a random subset of the rules to random lines, and picks line ends and a prefix.
func respell(r *rand.Rand, rules []respelling, text string) string {
	rules = slices.DeleteFunc(slices.Clone(rules), func(respelling) bool { return r.IntN(3) > 0 })
	lines := strings.Split(strings.TrimSpace(strings.ReplaceAll(text, "\r", "")), "\n")
	for i := range lines {
		for _, rule := range rules {
			if r.IntN(2) == 0 {
				lines[i] = rule.pattern.ReplaceAllStringFunc(lines[i], rule.rewrite)
			}
		}
	}
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	end := pick("\n", "\r\n", "\r\r\n")
	return pick("", "\ufeff") + pick("", end) + strings.Join(lines, end) + pick("", end, end+end)
}

// Every spelling of an offer parses to the same result, so it gets the same answer.
func TestRespelledOffers(t *testing.T) {
	t.Parallel()
	offers := map[string]string{}
	for _, s := range shapes()[:17] { // those of real clients
		offers[s.name+", publish"], offers[s.name+", play"] = written(s.text, "sendonly"), written(s.text, "recvonly")
	}
	for _, name := range []string{"firefox-esr-153-whep-play", "ffmpeg-9.0.2-audio-video", "obs-32.2.2-simulcast-3"} {
		offers[name] = string(testdata(t, "offers/"+name+".sdp"))
	}
	rules := respellings()
	for name, clean := range offers {
		want := parseOffer(t, clean)
		r := rand.New(rand.NewPCG(1, uint64(len(clean))))
		for range 8 {
			text := respell(r, rules, clean)
			got, err := negotiate.ParseOffer([]byte(text))
			if err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%s: got %+v, %v\nwant %+v\noffer: %q", name, got, err, want, text)
			}
		}
	}
}

func TestRespelledFragments(t *testing.T) {
	rules := respellings()
	for _, name := range []string{"fixtures/f_trickle.frag", "fixtures/f_sess.frag", "fixtures/f_restart.frag", "offers/gstreamer-1.28-simple-whip-client-patch.sdpfrag"} {
		clean := testdata(t, name)
		want, err := negotiate.ParseFragment(clean)
		if err != nil {
			t.Fatal(err)
		}
		r := rand.New(rand.NewPCG(2, uint64(len(clean))))
		for range 50 {
			text := respell(r, rules, string(clean))
			if got, err := negotiate.ParseFragment([]byte(text)); err != nil || !reflect.DeepEqual(got, want) {
				t.Fatalf("%s: got %+v, %v\nwant %+v\nfragment: %q", name, got, err, want, text)
			}
		}
	}
}
