package sfu

import "testing"

func TestSteer(t *testing.T) {
	rs := newRooms(t, Config{})
	ann, bob := live(t, rs, "r", "ann", ClaimConfig{}), live(t, rs, "r", "bob", ClaimConfig{})
	s, err := rs.Subscribe("r", "ann", SubscriptionConfig{Steering: Steering{NoVideo: true}})
	wantErr(t, "subscribe", err, nil)
	_, v := play(s)
	for _, step := range []struct {
		name string
		edit func(*Steering)
		err  error
		from *Track
	}{
		{"no change", func(*Steering) {}, nil, nil},
		{"resume", func(s *Steering) { s.NoVideo = false }, nil, ann.track},
		{"another publication", func(s *Steering) { s.Publication = "bob" }, nil, bob.track},
		{"one that is not live", func(s *Steering) { s.Publication, s.NoVideo = "eve", true }, ErrNotLive, bob.track},
		{"a bad name", func(s *Steering) { s.Publication = "../x" }, ErrName, bob.track},
		{"pause", func(s *Steering) { s.NoVideo = true }, nil, nil},
	} {
		_, err := s.Steer(step.edit, nil)
		wantErr(t, step.name, err, step.err)
		if got, _ := v.from().(*Track); got != step.from || got != nil && len(v.packets()) != 1 {
			t.Errorf("%s: got the track %p and %d packets, want %p and its keyframe", step.name, got, len(v.packets()), step.from)
		}
	}
	info, _ := rs.Info("r")
	for _, p := range info.Publications {
		if want := map[string]int{"bob": 1}[p.Name]; p.Viewers != want {
			t.Errorf("%s has %d viewers, want %d", p.Name, p.Viewers, want)
		}
	}
	s.Close()
	_, err = s.Steer(func(*Steering) {}, nil)
	wantErr(t, "closed", err, ErrClosed)
}

func TestBudgetLimit(t *testing.T) {
	rs := newRooms(t, Config{})
	p := live(t, rs, "r", "", ClaimConfig{})
	var all []*Subscription
	subscribe := func(budget string) error {
		s, err := rs.Subscribe("r", "", SubscriptionConfig{Budget: budget})
		if err == nil {
			all = append(all, s)
		}
		return err
	}
	for range MaxBudgetSessions {
		wantErr(t, "within the limit", subscribe("a"), nil)
	}
	wantErr(t, "beyond it", subscribe("a"), ErrBudgetFull)
	wantErr(t, "another budget", subscribe("b"), nil)
	for _, s := range all {
		s.Close()
	}
	if n := len(p.room.budgets); n != 0 {
		t.Errorf("%d budgets outlive their sessions", n)
	}
}
