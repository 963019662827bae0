package protect

import "testing"

func TestResume(t *testing.T) {
	const known, unknown, saved = 1, 2, 3*sequenceCycle + 65_000
	for _, profile := range profiles {
		for _, missed := range []uint64{0, 600, 40_000, sequenceCycle, 5*sequenceCycle + 17} {
			earlier := newPair(t, profile)
			for index := uint64(0); index <= saved; index += 20_000 {
				if _, err := earlier.decrypt(earlier.rtp(known, index, 0, 10), false); err != nil {
					t.Fatal(err)
				}
			}
			for _, control := range []bool{false, true} {
				packet := map[bool][]byte{false: earlier.rtp(known, saved, 0, 10), true: earlier.rtcp(known, 90, 10)}[control]
				if _, err := earlier.decrypt(packet, control); err != nil {
					t.Fatal(err)
				}
			}

			p := newPair(t, profile)
			p.ours.Resume(earlier.ours.AppendPositions(nil))
			next := saved + 1 + missed
			for _, step := range []struct {
				name              string
				packet            []byte
				control, isWanted bool
			}{
				{"the last saved packet", p.rtp(known, saved, 0, 10), false, false},
				{"an older one", p.rtp(known, saved-5, 0, 10), false, false},
				{"the first new one", p.rtp(known, next, 0, 10), false, true},
				{"its replay", p.rtp(known, next, 0, 10), false, false},
				{"an older one after it", p.rtp(known, saved-6, 0, 10), false, false},
				{"its successor", p.rtp(known, next+1, 0, 10), false, true},
				{"a stream that began after the save", p.rtp(unknown, 2*sequenceCycle+50_000, 0, 10), false, true},
				{"an old report", p.rtcp(known, 89, 10), true, false},
				{"a new report", p.rtcp(known, 120, 10), true, true},
			} {
				if _, err := p.decrypt(step.packet, step.control); (err == nil) != step.isWanted {
					t.Errorf("%v, %d missed: %s: got %v, want accepted=%t", profile, missed, step.name, err, step.isWanted)
				}
			}
		}
	}
}
