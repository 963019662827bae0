package doctor_test

import (
	"testing"

	"github.com/sluicemedia/sluice/gateway/doctor"
)

func TestSourceOfHLSJS(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		source       string
		verdict      doctor.Verdict
		seen, remedy string
	}{
		{"embedded", doctor.OK, "contains hls.js", ""},
		{"https://127.0.0.1:1/hls.js", doctor.OK, "load it from https://127.0.0.1:1/hls.js", ""},
		{"http://127.0.0.1:1/hls.js", doctor.Warning, "block http scripts", "https URL"},
		{"off", doctor.Warning, "only in browsers that play it natively", "--hlsjs-url"},
	} {
		n := healthy(t)
		n.HLSJS, n.URL = tt.source, "https://127.0.0.1:1"
		expect(t, doctor.Examine(t.Context(), n), "hlsjs", tt.verdict, tt.seen, tt.remedy)
	}
}
