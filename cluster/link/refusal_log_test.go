package link_test

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// A misconfigured node retries often, but causes only one warning, with advice.
func TestMisconfiguredNodeWarnsOnce(t *testing.T) {
	ca := newAuthority(t, "test")
	for name, c := range map[string]struct {
		from     *link.Identity
		wantText string
	}{
		"another authority": {member(t, newAuthority(t, "test"), "a"), "it has a different --cluster-ca"},
		"no authority":      {link.Plain("a"), "give it the --cluster-ca"},
	} {
		t.Run(name, func(t *testing.T) {
			var log logBuffer
			b, err := link.Listen("127.0.0.1:0", member(t, ca, "b"), slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug})))
			if err != nil {
				t.Fatal(err)
			}
			defer b.Close()
			a := listen(t, c.from)
			const tries = 10
			for range tries {
				if c, err := a.Dial(dialContext(t), b.Address(), "", link.Raft); err == nil {
					c.Close()
					t.Fatal("the connection was accepted")
				}
			}
			for end := time.Now().Add(testwait.HangGuard); log.count("refused a connection") < tries; <-time.After(time.Millisecond) {
				if time.Now().After(end) {
					t.Fatalf("%d refusals of %d are in the log", log.count("refused a connection"), tries)
				}
			}
			if got := log.count("level=WARN"); got != 1 || log.count(c.wantText) == 0 || log.count("host=127.0.0.1 ") != tries {
				t.Errorf("%d warnings, want one that says %q and no port:\n%s", got, c.wantText, log.String())
			}
		})
	}
}

// logBuffer collects log output and is safe for concurrent use.
type logBuffer struct {
	mu   sync.Mutex // guards text
	text strings.Builder
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logBuffer) count(what string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), what)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}
