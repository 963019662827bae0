package hls

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster"
)

func TestStoredStreamEndsWhenTheClockIsSet(t *testing.T) {
	t.Parallel()
	stored := &cluster.DVR{Keep: 3600, Started: time.Now()}
	for _, tc := range []struct {
		dvr  *cluster.DVR
		step time.Duration
		ends bool
	}{{stored, time.Second, false}, {stored, time.Hour, true}, {stored, -time.Hour, true}, {nil, time.Hour, false}} {
		s, setPublic := startOwner(t)
		room := setPublic(false)
		room.DVR = tc.dvr
		room, err := s.node.Registry.UpdateRoom(t.Context(), cluster.Request{}, room, room.Revision)
		if err != nil {
			t.Fatal(err)
		}
		st, err := s.origin.streamFor(IndexRequest(room, false), audience{storage: storageOf(room)})
		if err != nil {
			t.Fatal(err)
		}
		st.began.wall = st.began.wall.Add(-tc.step) // a test cannot set the clock
		s.origin.sweep(st.used)
		if ended := s.origin.lookup("demo") == nil; ended != tc.ends {
			t.Errorf("dvr=%t, a step of %v: got ended=%t, want %t", tc.dvr != nil, tc.step, ended, tc.ends)
		}
	}
}
