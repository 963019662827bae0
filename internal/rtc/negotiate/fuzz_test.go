package negotiate_test

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

func seed(f *testing.F, patterns ...string) {
	f.Helper()
	for _, p := range patterns {
		names, err := filepath.Glob(testdataDir + p)
		if err != nil || len(names) == 0 {
			f.Fatalf("no seeds in %s: %v", p, err)
		}
		for _, name := range names {
			b, err := os.ReadFile(name)
			if err != nil {
				f.Fatal(err)
			}
			f.Add(b)
		}
	}
}

// FuzzOffer checks that any input is either refused with a problem or gets a valid
// answer.
func FuzzOffer(f *testing.F) {
	seed(f, "offers/*.sdp", "fixtures/*.sdp")
	f.Add([]byte(figure2))
	for i := range uint64(4) {
		f.Add([]byte(respell(rand.New(rand.NewPCG(3, i)), respellings(), figure2)))
	}
	for _, s := range shapes() {
		f.Add([]byte(written(s.text, "sendonly")))
		f.Add([]byte(written(s.text, "recvonly")))
	}
	f.Add([]byte(simulcastOffer("a=rid:h send pt=96", "a=rid:m send max-width=640;foo=1", "a=rid:l send", "a=simulcast:send h,m;~l recv x", midLine, ridLine, repairedLine)))
	f.Add([]byte(simulcastOffer("a=rid:h send", "a=simulcast:send h;;,~;h", ridLine)))
	f.Fuzz(func(t *testing.T, body []byte) {
		o, err := negotiate.ParseOffer(body)
		problem(t, err)
		if err != nil {
			return
		}
		// Compare the answer with the lines that the parser uses.
		offer := negotiate.NormalizedSDP(t, body)
		if err := o.CheckPlay(); err == nil {
			for _, live := range [][]webrtc.RTPCodecCapability{nil, {h264Capability("42e01f", 1), opus}} {
				c := sdpConfig
				c.Prefer = live
				answer, sections, _, err := o.AnswerViewer(c)
				problem(t, err)
				if err != nil {
					continue
				}
				checkAnswer(t, offer, answer, "sendonly")
				if len(sections) == 0 {
					t.Error("got an answer without sections")
				}
			}
			if _, err := negotiate.ParseFragment(negotiate.RestartReply(o, sdpConfig)); err != nil {
				t.Errorf("the reply to a restart does not parse: %v", err)
			}
		} else {
			problem(t, err)
		}
		if err := o.CheckPublish(); err != nil {
			problem(t, err)
			return
		}
		plan, err := o.PlanIngest()
		problem(t, err)
		if err != nil {
			return
		}
		again, err := negotiate.ParseOffer([]byte(plan.Offer))
		if err != nil || again.CheckPublish() != nil || len(again.Sections) != len(o.Sections) {
			t.Errorf("the offer for pion does not parse: %v\n%s", err, plan.Offer)
		}
		own := strings.ReplaceAll(plan.Offer, "a=setup:"+o.Setup, map[string]string{"passive": "a=setup:active"}[o.Setup]+map[string]string{"active": "a=setup:passive", "actpass": "a=setup:passive"}[o.Setup])
		answer, err := o.FinishIngest(own, sdpConfig)
		problem(t, err)
		if err == nil {
			checkAnswer(t, offer, answer, "recvonly")
		}
	})
}

func FuzzFragment(f *testing.F) {
	seed(f, "offers/*.sdpfrag", "fixtures/*.frag")
	f.Fuzz(func(t *testing.T, body []byte) {
		got, err := negotiate.ParseFragment(body)
		problem(t, err)
		if err != nil {
			return
		}
		if len(got.Candidates) > 64 || len(got.MIDs) > 32 || (got.UFrag == "") != (got.Pwd == "") {
			t.Errorf("got %+v", got)
		}
		again, err := negotiate.ParseFragment(fragmentOf(got))
		if err != nil {
			// A fragment that had only m-lines is empty when rewritten.
			if got.UFrag != "" || len(got.Candidates) > 0 || len(got.MIDs) > 0 || got.EndOfCandidates {
				t.Errorf("%+v does not parse after rewriting: %v", got, err)
			}
			return
		}
		if !reflect.DeepEqual(got, again) {
			t.Errorf("%+v parses as %+v after rewriting", got, again)
		}
	})
}

// fragmentOf writes a fragment as a client would.
func fragmentOf(f *negotiate.Fragment) []byte {
	var b strings.Builder
	if f.UFrag != "" {
		b.WriteString("a=ice-ufrag:" + f.UFrag + "\r\na=ice-pwd:" + f.Pwd + "\r\n")
	}
	for _, mid := range f.MIDs {
		b.WriteString("m=audio 9 RTP/AVP 0\r\na=mid:" + mid + "\r\n")
	}
	for _, c := range f.Candidates {
		b.WriteString("a=candidate:" + c + "\r\n")
	}
	if f.EndOfCandidates {
		b.WriteString("a=end-of-candidates\r\n")
	}
	return []byte(b.String())
}
