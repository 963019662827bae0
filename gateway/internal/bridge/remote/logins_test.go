package remote

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtsp"
)

func TestPausesBetweenLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := logins{begun: true, proven: true}
		for i, step := range []struct {
			result error
			pause  time.Duration
		}{
			{rtsp.ErrPassword, 0}, {io.EOF, 0}, {rtsp.ErrPassword, loginPause}, {io.EOF, 0}, {rtsp.ErrPassword, loginPause}, {nil, 0}, {rtsp.ErrPassword, 0},
		} {
			l.record(step.result)
			began := time.Now()
			if err := l.await(t.Context(), func(string, Fault) {}); err != nil || time.Since(began) != step.pause {
				t.Errorf("step %d: got %v after %v, want a pause of %v", i, err, time.Since(began), step.pause)
			}
		}
	})
}

func TestWrongPathsDoNotPauseOtherSources(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recorder := new(device)
		logIn := func(l *logins, result error) (pause time.Duration) {
			began := time.Now()
			if err := l.await(t.Context(), func(string, Fault) {}); err != nil {
				t.Fatal(err)
			}
			l.record(result)
			return time.Since(began)
		}
		channels := make([]logins, maxDeviceLogins+1)
		for i := range channels {
			channels[i].device = recorder
			logIn(&channels[i], nil)
		}
		for range maxDeviceLogins {
			logIn(&logins{device: recorder}, rtsp.ErrPassword)
		}
		for i := range channels { // the password has changed
			want := time.Duration(i/maxDeviceLogins) * loginPause
			if got := logIn(&channels[i], rtsp.ErrPassword); got != want {
				t.Errorf("channel %d: got a pause of %v, want %v", i, got, want)
			}
		}
	})
}
