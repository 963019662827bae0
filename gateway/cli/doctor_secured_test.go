package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/internal/doctor"
)

func TestDoctorReportsUnusedConfig(t *testing.T) {
	t.Chdir(t.TempDir())
	sluice(t, "init").expect(t, 0)
	_, report := runDoctorJSON(t, strings.Fields("--http 127.0.0.1:0 --media 127.0.0.1:0 --turn off --admin off --ffmpeg off")...)
	if !slices.ContainsFunc(report.Results, func(r doctor.Result) bool {
		return r.ID == "config" && r.Verdict == doctor.Fault && strings.Contains(r.Seen, "--config sluice.yaml")
	}) {
		t.Errorf("got %+v, want a fault that names --config", report.Results)
	}
}
