package whep

import (
	"errors"
	"net/url"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const testBudget = "budget=0123456789abcdef"

func TestOfferQuery(t *testing.T) {
	for query, mentions := range map[string]string{
		"unknown=1": "",
		testBudget + "&priority=9&maxHeight=8192&audio=false&video=true": "",
		testBudget + "&follow=speakers&except=a,b":                       "",
		testBudget + "&follow=speakers&except=":                          "",
		"budget=short":                                                   "budget",
		"budget=":                                                        "budget",
		"budget=" + strings.Repeat("a", 65):                              "budget",
		"video=h264&audio=1&priority=high&follow=me&except=,":            "",
		testBudget + "&priority=10":                                      "priority",
		testBudget + "&maxWidth=-1":                                      "maxWidth",
		testBudget + "&video=no":                                         "video",
		"follow=speakers":                                                "needs a budget",
		testBudget + "&follow=me":                                        "follow",
		testBudget + "&except=a":                                         "except",
		testBudget + "&follow=speakers&except=a,,b":                      "except",
		testBudget + "&follow=speakers&except=a,b,c,d,e,f,g,h,i":         "at most 8",
	} {
		values, _ := url.ParseQuery(query)
		_, err := parseOfferQuery(values, "")
		if refused, ok := errors.AsType[*negotiate.OfferError](err); ok != (mentions != "") || ok && !strings.Contains(refused.Detail, mentions) {
			t.Errorf("%s: got %v, want a mention of %q", query, err, mentions)
		}
	}
}

func TestBudgetsOfIdentitiesDiffer(t *testing.T) {
	q := offerQuery{budget: "0123456789abcdef"}
	if q.budgetOf("ann") == q.budgetOf("bob") || q.budgetOf("ann") == q.budgetOf("") || (offerQuery{}).budgetOf("ann") != "" {
		t.Error("a budget needs a key, and belongs to one identity")
	}
}

func FuzzOfferQuery(f *testing.F) {
	f.Add(testBudget + "&follow=speakers&except=a,b&priority=1&maxHeight=180&video=false")
	f.Fuzz(func(t *testing.T, query string) {
		values, _ := url.ParseQuery(query)
		q, err := parseOfferQuery(values, "")
		if err == nil && (len(q.steering.Except) > maxExcept || len(q.budget) > 64 || q.speakers && q.budget == "") {
			t.Errorf("accepted %+v", q)
		}
	})
}

func TestPlaybackOfResumedSession(t *testing.T) {
	want := sfu.Selection{RID: "h"}
	query := url.Values{"maxHeight": {"90"}, ResumeParameter: {formatResume(sfu.Resume{Selection: want})}}
	if got := PlaybackOf("r", "", query).Selection; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
