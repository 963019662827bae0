package auth

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// Concurrent hash computations are limited, and the context limits the wait for a slot.
func TestPasswordWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		slots := make(chan struct{}, cap(hashSlots)) // synctest only sees blocking on channels from its own bubble
		old := hashSlots
		hashSlots = slots
		defer func() { hashSlots = old }()
		for range cap(slots) {
			slots <- struct{}{}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		start := time.Now()
		if ok, err := CheckPassword(ctx, "", "password"); ok || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %t, %v, want DeadlineExceeded", ok, err)
		}
		if waited := time.Since(start); waited != 3*time.Second {
			t.Errorf("waited %v, want 3 s", waited)
		}
		if _, err := HashPassword(ctx, "password"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("without a wait: got %v", err)
		}

		done := make(chan error)
		go func() {
			_, err := CheckPassword(t.Context(), "", "password")
			done <- err
		}()
		synctest.Wait()
		select {
		case err := <-done:
			t.Fatalf("did not wait for a slot (%v)", err)
		default:
		}
		<-slots // free one slot
		if err := <-done; err != nil {
			t.Error(err)
		}
		if len(slots) != cap(slots)-1 {
			t.Errorf("%d slots are in use, want %d", len(slots), cap(slots)-1)
		}
	})
}
