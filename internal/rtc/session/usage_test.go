package session_test

import (
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/mux"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestTransportChangeIsReportedOnce(t *testing.T) {
	t.Parallel()
	changes, usage := make(chan session.TransportChange, 8), make(chan session.Usage, 1)
	table := newTable(t, func(c *session.Config) {
		c.OnTransport = func(change session.TransportChange) { changes <- change }
		c.OnEvent = func(e session.Event) {
			if e.Type == session.Left {
				usage <- e.Usage()
			}
		}
	})
	elsewhere, _ := startRelay(t, table)
	var direct string
	w := view(t, table, viewerOptions{answer: func(answer string) string { direct = answer; return elsewhere(answer) }})
	w.awaitMedia(w.awaitConnected(), "relayed")
	table.Sweep(time.Now())
	w.restartWith(direct)
	testwait.Eventually(t, "the viewer has left the relay", func() bool { return w.session.Info().Transport == mux.TransportUDP })
	table.Sweep(time.Now())
	table.Sweep(time.Now())
	w.session.Close(diagnosis.CauseDeleted)

	u, info := <-usage, w.session.Info()
	if u.Bytes == 0 || u.Bytes != info.Viewer.Bytes || u.Transport != mux.TransportUDP || !u.Connected.After(info.Since) {
		t.Errorf("got %+v, want %d bytes over UDP", u, info.Viewer.Bytes)
	}
	if len(changes) != 1 {
		t.Fatalf("got %d changes, want 1", len(changes))
	}
	want := session.TransportChange{Session: info.ID, Before: mux.TransportRelay, After: mux.TransportUDP, Restarted: true}
	if got := <-changes; got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
