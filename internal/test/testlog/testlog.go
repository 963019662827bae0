// Package testlog has writers for the logs of code under test.
package testlog

import (
	"strings"
	"sync"
)

// Buffer is an io.Writer that is safe for concurrent use. The zero value is empty.
type Buffer struct {
	mu   sync.Mutex // guards text
	text strings.Builder
}

func (b *Buffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

// String returns the log so far.
func (b *Buffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// Contains reports whether text occurs in the log.
func (b *Buffer) Contains(text string) bool { return strings.Contains(b.String(), text) }

// Count returns how often text occurs in the log.
func (b *Buffer) Count(text string) int { return strings.Count(b.String(), text) }

// HasLine reports whether a line of the log contains all parts.
func (b *Buffer) HasLine(parts ...string) bool {
lines:
	for line := range strings.Lines(b.String()) {
		for _, part := range parts {
			if !strings.Contains(line, part) {
				continue lines
			}
		}
		return true
	}
	return false
}
