package transport

import (
	"testing"
	"testing/synctest"

	"github.com/pion/dtls/v3"
)

// sendCloseNotify must not hold resumeMu while it waits for a slot. An alert that has a
// slot needs that lock, so the two would deadlock.
func TestCloseNotifyWaitsWithoutLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v := &Viewer{group: &ViewerGroup{resumes: make(chan struct{}, 1)}, state: &dtls.State{}}
		v.group.resumes <- struct{}{} // held by an alert of this viewer
		go v.sendCloseNotify()
		synctest.Wait()
		if !v.resumeMu.TryLock() {
			t.Fatal("sendCloseNotify holds resumeMu while it waits for a slot")
		}
		v.peerClosed = true
		v.resumeMu.Unlock()
		<-v.group.resumes
		synctest.Wait()
		if len(v.group.resumes) != 0 {
			t.Error("the slot was not released")
		}
	})
}

// FuzzInspectRecords checks that the summary of any datagram is consistent.
func FuzzInspectRecords(f *testing.F) {
	f.Add([]byte{21, 254, 253, 0, 1, 0, 0, 0, 0, 0, 99, 0, 2, 1, 0})
	f.Add([]byte{128, 200, 0, 1, 0, 0, 0, 0})
	f.Fuzz(func(t *testing.T, b []byte) {
		if seen := inspectRecords(b); seen.alert != nil && (len(seen.alert) > maxAlertRecord || seen.alert[0] != recordAlert) || seen.valid && seen.data {
			t.Errorf("got inconsistent summary %+v", seen)
		}
	})
}
