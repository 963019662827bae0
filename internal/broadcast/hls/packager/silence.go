package packager

import (
	"log/slog"
	"sync/atomic"
	"time"
)

const (
	// Replaced audio is logged once it adds up to minLoggedSilence, and then at most once in
	// silenceLogInterval.
	minLoggedSilence   = 100 * time.Millisecond
	silenceLogInterval = time.Minute
)

// Silence counts the audio that packagers have replaced by silence. Pauses of the publisher, such
// as a mute or DTX, do not count. It is safe for concurrent use.
type Silence struct{ late, encoder atomic.Int64 }

// Late returns the duration of the audio that came after silence had taken its place.
func (s *Silence) Late() time.Duration { return time.Duration(s.late.Load()) }

// Encoder returns the duration for which the AAC encoder has failed or been too slow.
func (s *Silence) Encoder() time.Duration { return time.Duration(s.encoder.Load()) }

// silenceLog counts and logs the replaced audio of one packager.
type silenceLog struct {
	total         *Silence
	log           *slog.Logger
	late, encoder time.Duration // not logged yet
	logged        time.Duration
}

func (l *silenceLog) addLate(d time.Duration) {
	l.late += d
	l.total.late.Add(int64(d))
}

func (l *silenceLog) addEncoder(d time.Duration) {
	l.encoder += d
	l.total.encoder.Add(int64(d))
}

func (l *silenceLog) tick(now time.Duration) {
	if now-l.logged >= silenceLogInterval && l.flush() {
		l.logged = now
	}
}

// flush reports whether there was enough to log.
func (l *silenceLog) flush() bool {
	if l.late+l.encoder < minLoggedSilence {
		return false
	}
	l.log.Warn("HLS audio was replaced by silence", "late", l.late.Round(time.Millisecond).String(), "encoder", l.encoder.Round(time.Millisecond).String())
	l.late, l.encoder = 0, 0
	return true
}
