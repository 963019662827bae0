package remote

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/bridge/rtsp"
)

func TestPausesBetweenLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := logins{begun: true}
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
