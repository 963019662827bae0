package cli

import (
	"io"
	"log/slog"
	"os"

	"golang.org/x/term"

	"github.com/sluicemedia/sluice/internal/base/printable"
)

// newLogger returns a logger for the given --log-format. The format "auto" means text
// on a terminal and JSON otherwise.
func newLogger(w io.Writer, format string, level slog.Leveler) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	if format == "json" || format == "auto" && !isTerminal(w) {
		return slog.New(slog.NewJSONHandler(printable.Writer(w), options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

func setLevel(level *slog.LevelVar, name string) {
	// The error is impossible: --log-level accepts only the four slog level names.
	_ = level.UnmarshalText([]byte(name))
}
