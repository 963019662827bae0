package cli

import (
	"io"
	"log/slog"
	"os"

	"github.com/sluicemedia/sluice/internal/printable"
)

// newLogger logs text for people and JSON for programs.
func newLogger(w io.Writer, format string, level slog.Leveler) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	if format == "json" || format == "auto" && !isTerminal(w) {
		return slog.New(slog.NewJSONHandler(printable.Writer(w), options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}

func isTerminal(w io.Writer) bool {
	f, ok := w.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}

func setLevel(level *slog.LevelVar, name string) {
	// The command line takes the four names of slog only.
	_ = level.UnmarshalText([]byte(name))
}
