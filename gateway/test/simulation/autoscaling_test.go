//go:build e2e

package simulation

import (
	"slices"
	"testing"
	"time"
)

// writeFor creates a room twice a second through any node. Each must succeed, and the voters must
// stay the first three.
func (w *world) writeFor(d time.Duration) (rooms []string) {
	w.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		room := w.newName("written")
		if r := w.operate(pick(w, w.machines.connected()...), "POST", "/v1/rooms", `{"name":"`+room+`"}`); !r.isOK() {
			w.Fatalf("got %v", r)
		}
		rooms = append(rooms, room)
		if got := slices.Sorted(slices.Values(w.machines.leader().Registry().Status().Voters)); !slices.Equal(got, []string{"n1", "n2", "n3"}) {
			w.Fatalf("got the voters %v", got)
		}
	}
	return rooms
}

func (w *world) wantMembers(count int) {
	w.Helper()
	if got := w.machines.leader().Registry().Members(); len(got) != count {
		w.Fatalf("got the members %v, want %d", got, count)
	}
}

func TestAutoscaling(t *testing.T) {
	t.Parallel()
	runRecovery(t, "3, 8 and 3 nodes", func(w *world) {
		ms := w.machines
		for range 5 {
			ms.add(ms.all[0].cfg)
		}
		added, shows := ms.all[3:], []*show{w.startShowOn(ms.all[0])}
		var written []string
		for _, m := range added {
			ms.boot(m)
			written = append(written, w.writeFor(2*time.Second)...)
			shows = append(shows, w.startShowOn(m))
		}
		w.wantMembers(8)
		for _, m := range slices.Backward(added) {
			stopped := ms.stop(m)
			written = append(written, w.writeFor(5*time.Second)...)
			stopped()
		}
		for _, s := range shows {
			w.checkUndisturbed(s)
			s.close()
		}
		written = append(written, w.writeFor(35*time.Second)...)
		w.wantMembers(3)

		ms.boot(added[0]) // with its old volume
		w.wantMembers(4)
		ms.kill(ms.leader())
		w.pause(recoveryLimit)
		for _, room := range append(written, w.writeFor(time.Second)...) {
			if _, ok := ms.leader().Registry().Room(room); !ok {
				w.Errorf("the room %s is lost", room)
			}
		}
	})
	runRecovery(t, "a forgotten node returns from a partition", func(w *world) {
		m := w.machines.add(w.machines.all[0].cfg)
		w.machines.boot(m)
		heal := w.partition(m)
		w.writeFor(40 * time.Second)
		w.wantMembers(3)
		heal()
		w.pause(recoveryLimit)
		w.wantMembers(4)
		w.checkUndisturbed(w.startShowOn(m))
	})
}
