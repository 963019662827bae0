package dvrseries

import (
	"testing"
	"time"
)

func TestForgottenChangeStaysAnOrder(t *testing.T) {
	t.Parallel()
	var r Record
	now := time.Now()
	r.addKeepChange(KeepChange{At: now, From: 3600, To: 60})
	for i := range maxKeepChanges {
		r.addKeepChange(KeepChange{At: now, From: 60 + i, To: 61 + i})
	}
	if want := now.Add(-time.Minute); len(r.Keeps) != maxKeepChanges || !r.Erased.Equal(want) {
		t.Errorf("got %d changes and an erasure up to %v, want %d and %v", len(r.Keeps), r.Erased, maxKeepChanges, want)
	}
}
