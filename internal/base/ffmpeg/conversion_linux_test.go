package ffmpeg

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestConvertReturnsWhyItEnded(t *testing.T) {
	write := func(ctx context.Context, c *Conversion) error {
		if _, err := io.WriteString(c, "frame\n"); err != nil {
			return err
		}
		<-ctx.Done()
		return ctx.Err()
	}
	read := func(_ context.Context, c *Conversion) error {
		for {
			if _, err := c.Out[0].Read(make([]byte, 100)); err != nil {
				return err
			}
			c.Responded()
		}
	}
	const short, long = 10 * time.Millisecond, testwait.HangGuard
	for _, c := range []struct {
		script   string
		timeouts Timeouts
		want     string
	}{
		{"sleep 600", Timeouts{Startup: short, Stall: long}, ErrStalled.Error()},
		{"cat", Timeouts{Startup: long, Stall: short, Continuous: true}, ErrStalled.Error()},
		{"read line; echo bad $line >&2; exit 3", Timeouts{Startup: long, Stall: long}, `its last messages: "bad frame"`},
	} {
		tool := New("sh", nil)
		err := tool.Convert(t.Context(), Command{Args: []string{"-c", c.script}, Outputs: 1}, c.timeouts, write, read)
		if !strings.Contains(err.Error(), c.want) || tool.Running() != 0 {
			t.Errorf("%s: got %v and %d processes, want %s and none", c.script, err, tool.Running(), c.want)
		}
	}
}
