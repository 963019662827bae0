package egress

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"

	"github.com/sluicemedia/sluice/internal/rtc/egress/adapt"
)

// oneRung is the Allocator of a publication without simulcast.
type oneRung struct{}

func (oneRung) Ladder(time.Time) ([]adapt.Rung, bool) {
	return []adapt.Rung{{ID: 1, Rate: 1e6}}, false
}

func (oneRung) Reconsider() {}

// Chromium adds a receiver report to each NACK.
func TestFrequentReceiverReports(t *testing.T) {
	for _, c := range []struct {
		name string
		// missing is by how much each report of four packets changes the total loss.
		missing     [5]int
		loss        float64
		constrained bool
	}{
		{"late packets", [5]int{2, 2, -4, 2, -2}, 0, false},
		{"duplicates", [5]int{2, 2, -4, -2, -2}, 0, false},
		{"light loss", [5]int{1, 1, 0, 0, 0}, 0.1, false},
		{"heavy loss", [5]int{3, 0, 3, 0, 0}, 0.3, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, v, client := start(t, gcm, defaultStreams())
				defer v.plane.Close()
				video := v.Stream("video")
				video.Adapt(oneRung{}, nil)
				report := rtcp.ReceptionReport{SSRC: videoSSRC}
				for i := range 100 {
					missing := c.missing[i%len(c.missing)]
					report.LastSequenceNumber += 4
					report.FractionLost = uint8(max(0, missing) * 256 / 4)
					report.TotalLost = (report.TotalLost + uint32(missing)) & 0xffffff
					time.Sleep(20 * time.Millisecond)
					if err := v.HandleRTCP(client.encrypt(&rtcp.ReceiverReport{Reports: []rtcp.ReceptionReport{report}})); err != nil {
						t.Fatal(err)
					}
				}
				if d := video.Decision(); (d.Pace > 0) != c.constrained {
					t.Errorf("got %+v, want constrained: %t", d, c.constrained)
				}
				if got := v.Stats().LossFraction; got != c.loss {
					t.Errorf("got a loss of %v, want %v", got, c.loss)
				}
			})
		})
	}
}
