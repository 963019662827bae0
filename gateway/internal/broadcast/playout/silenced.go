package playout

import (
	"sync/atomic"
	"time"
)

const (
	// Replaced audio is logged once it adds up to minLoggedSilence, and then at most once in
	// silenceLogInterval.
	minLoggedSilence   = 100 * time.Millisecond
	silenceLogInterval = time.Minute
)

// Silenced counts the audio that outputs have replaced by silence. Pauses of the publisher, such
// as a mute or DTX, do not count. It is safe for concurrent use.
type Silenced struct{ late, encoder atomic.Int64 }

// Late returns the duration of the audio that came after silence had taken its place.
func (s *Silenced) Late() time.Duration { return time.Duration(s.late.Load()) }

// Encoder returns the duration for which the AAC encoder has failed or been too slow.
func (s *Silenced) Encoder() time.Duration { return time.Duration(s.encoder.Load()) }

// Seconds returns both by the names of their causes.
func (s *Silenced) Seconds() map[string]float64 {
	return map[string]float64{"late": s.Late().Seconds(), "encoder": s.Encoder().Seconds()}
}

// SilenceLog counts and logs the replaced audio of one output.
type SilenceLog struct {
	Total *Silenced
	Warn  func(attributes ...any)

	late, encoder time.Duration // not logged yet
	logged        time.Duration
}

// AddLate counts audio that came after silence had taken its place.
func (l *SilenceLog) AddLate(d time.Duration) {
	l.late += d
	l.Total.late.Add(int64(d))
}

// AddEncoder counts audio that was not converted in time.
func (l *SilenceLog) AddEncoder(d time.Duration) {
	l.encoder += d
	l.Total.encoder.Add(int64(d))
}

// Tick logs what has been counted, if that is due.
func (l *SilenceLog) Tick(now time.Duration) {
	if now-l.logged >= silenceLogInterval && l.Flush() {
		l.logged = now
	}
}

// Flush logs what has been counted, and reports whether there was enough for that.
func (l *SilenceLog) Flush() bool {
	if l.late+l.encoder < minLoggedSilence {
		return false
	}
	l.Warn("late", l.late.Round(time.Millisecond).String(), "encoder", l.encoder.Round(time.Millisecond).String())
	l.late, l.encoder = 0, 0
	return true
}
