package sfu

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// link simulates the path between a publisher and a lossTracker in virtual time.
type link struct {
	rng  *rand.Rand
	loss float64
	rtt  time.Duration
	jit  time.Duration

	now     time.Duration
	arrive  []event
	resends int
}

type event struct {
	at  time.Duration
	seq uint64
}

func (l *link) send(at time.Duration, seq uint64) bool {
	if l.rng.Float64() < l.loss {
		return false
	}
	delay := l.rtt / 2
	if l.jit > 0 {
		delay += time.Duration(l.rng.Int64N(int64(l.jit)))
	}
	l.arrive = append(l.arrive, event{at + delay, seq})
	return true
}

// Media, NACKs and retransmissions are lost at the same rate.
func TestLossRecoveryWithoutNACKStorm(t *testing.T) {
	cases := []struct {
		name     string
		rtt, jit time.Duration
		spacing  time.Duration
		loss     float64
		ratio    float64 // maximum NACKs per lost packet
	}{
		{"near", time.Millisecond, 0, 4 * time.Millisecond, 0.1, 1.5},
		{"50 ms", 50 * time.Millisecond, 5 * time.Millisecond, 4 * time.Millisecond, 0.1, 1.5},
		{"200 ms, slow media", 200 * time.Millisecond, 20 * time.Millisecond, 20 * time.Millisecond, 0.1, 1.5},
		{"reordering alone", 50 * time.Millisecond, 6 * time.Millisecond, 4 * time.Millisecond, 0, 0},
		{"one in a hundred", 50 * time.Millisecond, 5 * time.Millisecond, 4 * time.Millisecond, 0.01, 1.5},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			const packets = 20000
			l := link{rng: rand.New(rand.NewPCG(1, 2)), loss: c.loss, rtt: c.rtt, jit: c.jit}
			state := lossTracker{nackEnabled: true}
			start := time.Now()
			lost, got := 0, make(map[uint64]bool)
			base := uint64(1 << 17)
			l.loss = 0
			l.send(0, base)
			l.loss = c.loss
			for i := uint64(1); i < packets || len(l.arrive) > 0 || len(state.list) > 0; i++ {
				l.now = time.Duration(i) * c.spacing
				if i < packets && !l.send(l.now, base+i) {
					lost++
				}
				slices.SortFunc(l.arrive, func(a, b event) int { return cmp.Compare(a.at, b.at) })
				for len(l.arrive) > 0 && l.arrive[0].at <= l.now {
					got[l.arrive[0].seq] = true
					state.arrived(l.arrive[0].seq, start.Add(l.arrive[0].at))
					l.arrive = l.arrive[1:]
				}
				nacks := state.sweep(start.Add(l.now))
				for _, low := range nacks {
					if l.rng.Float64() < c.loss {
						continue // the NACK is lost
					}
					seq := state.highest&^0xffff | uint64(low)
					if seq > state.highest {
						seq -= 1 << 16
					}
					l.resends++
					l.send(l.now+c.rtt/2, seq)
				}
			}
			if want := int(float64(lost) * c.ratio); int(state.requested) > want {
				t.Errorf("got %d NACKs for %d lost packets, want at most %d; RTT %v", state.requested, lost, want, state.rtt)
			}
			if repaired := float64(lost-(packets-len(got))) / float64(max(lost, 1)); lost > 0 && repaired < 0.98 {
				t.Errorf("repaired %.3f of %d, want 0.98", repaired, lost)
			}
			if int(state.lost) > packets-len(got)+lost/100 || lost > 0 && state.recovered == 0 {
				t.Errorf("counted %d lost and %d recovered; %d are missing", state.lost, state.recovered, packets-len(got))
			}
		})
	}
}

func TestFirstNACK(t *testing.T) {
	now := time.Now()
	t.Run("after the reorder time", func(t *testing.T) {
		l := lossTracker{nackEnabled: true}
		l.arrived(1<<16, now)
		if urgent, _ := l.arrived(1<<16+2, now); !urgent {
			t.Error("a gap is not urgent")
		}
		if nacks := l.sweep(now.Add(reorderTime - 1)); len(nacks) != 0 {
			t.Errorf("got NACKs too early: %v", nacks)
		}
		if next := l.next(); !next.Equal(now.Add(reorderTime)) {
			t.Errorf("got the next deadline after %v", next.Sub(now))
		}
		if nacks := l.sweep(now.Add(reorderTime)); !slices.Equal(nacks, []uint16{1}) {
			t.Errorf("got %v, want [1]", nacks)
		}
	})
	t.Run("after three later packets", func(t *testing.T) {
		l := lossTracker{nackEnabled: true}
		l.arrived(1<<16, now)
		l.arrived(1<<16+2, now)
		l.arrived(1<<16+3, now)
		if nacks := l.sweep(now); len(nacks) != 0 {
			t.Errorf("got NACKs after two packets: %v", nacks)
		}
		if urgent, _ := l.arrived(1<<16+4, now); !urgent {
			t.Error("the third is not urgent")
		}
		if nacks := l.sweep(now); !slices.Equal(nacks, []uint16{1}) {
			t.Errorf("got %v, want [1]", nacks)
		}
	})
	t.Run("not for a reordered packet", func(t *testing.T) {
		l := lossTracker{nackEnabled: true}
		l.arrived(1<<16, now)
		l.arrived(1<<16+2, now)
		l.arrived(1<<16+1, now)
		if nacks := l.sweep(now.Add(time.Second)); len(nacks) != 0 || l.lost != 0 || l.recovered != 0 {
			t.Errorf("got NACKs %v, %d lost, %d recovered", nacks, l.lost, l.recovered)
		}
	})
}

func TestNACKRetriesEnd(t *testing.T) {
	now := time.Now()
	l := lossTracker{nackEnabled: true}
	l.arrived(1<<16, now)
	l.arrived(1<<16+2, now)
	requests := 0
	var last time.Time
	for d := time.Duration(0); d < 3*time.Second; d += time.Millisecond {
		if nacks := l.sweep(now.Add(d)); len(nacks) > 0 {
			requests++
			if gap := now.Add(d).Sub(last); requests > 1 && gap < minRetryInterval {
				t.Errorf("got a retry after %v", gap)
			}
			last = now.Add(d)
		}
	}
	if requests < 3 || requests > maxNACKAttempts || l.lost != 1 || len(l.list) != 0 || last.Sub(now) > maxNACKAge {
		t.Errorf("got %d NACKs, last after %v; %d lost, %d kept", requests, last.Sub(now), l.lost, len(l.list))
	}
}

func TestOutageSendsNoNACKs(t *testing.T) {
	now := time.Now()
	l := lossTracker{nackEnabled: true}
	l.arrived(1<<16, now)
	if _, outage := l.arrived(1<<16+1+maxMissing, now); outage {
		t.Error("got an outage at maxMissing")
	}
	if _, outage := l.arrived(1<<16+1+maxMissing+2, now); !outage {
		t.Error("got no outage above maxMissing")
	}
	if nacks := l.sweep(now.Add(time.Second / 2)); len(nacks) != 0 || l.lost != maxMissing+1 {
		t.Errorf("got NACKs for %d packets, %d lost", len(nacks), l.lost)
	}
}

func TestWithoutNACKLossesAreCounted(t *testing.T) {
	now := time.Now()
	l := lossTracker{}
	l.arrived(1<<16, now)
	if urgent, _ := l.arrived(1<<16+3, now); urgent {
		t.Error("urgent although NACK was not negotiated")
	}
	l.arrived(1<<16+2, now)
	if !l.next().IsZero() {
		t.Error("a deadline although NACK was not negotiated")
	}
	l.arrived(1<<16+4, now.Add(maxNACKAge))
	if l.lost != 1 || l.requested != 0 {
		t.Errorf("got %d lost and %d requested, want 1 and 0", l.lost, l.requested)
	}
}

func TestUpdateRTT(t *testing.T) {
	var l lossTracker
	l.updateRTT(300*time.Millisecond, true) // the first guess was too low
	if l.rtt != 300*time.Millisecond {
		t.Errorf("first: got %v", l.rtt)
	}
	for range 50 {
		l.updateRTT(20*time.Millisecond, false)
	}
	if l.rtt > 25*time.Millisecond {
		t.Errorf("shorter: got %v", l.rtt)
	}
	for range 50 { // each NACK is repeated before the retransmission can arrive
		l.updateRTT(200*time.Millisecond, true)
	}
	if l.rtt < 190*time.Millisecond {
		t.Errorf("longer: got %v", l.rtt)
	}
}
