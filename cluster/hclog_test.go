package cluster

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
)

// Errors that raft handles itself are not logged as warnings.
func TestRaftLogLevels(t *testing.T) {
	for _, tc := range []struct {
		msg    string
		err    error
		warned bool
	}{
		{"failed to get log", raft.ErrLogNotFound, false},
		{"failed to get log", errors.New("the disk is broken"), true},
		{"failed to heartbeat to", errors.New("no answer"), false},
	} {
		var text strings.Builder
		newRaftLog(slog.New(slog.NewTextHandler(&text, nil))).Error(tc.msg, "index", 7, "error", tc.err)
		if warned := strings.Contains(text.String(), "WARN"); warned != tc.warned {
			t.Errorf("%s, %v: warned %t, want %t", tc.msg, tc.err, warned, tc.warned)
		}
	}
}
