// Package chanlock provides a mutex that may be held across a timer or a call to another
// node. A goroutine that waits for a sync.Mutex stops the clock of testing/synctest, so the
// holder would never finish.
package chanlock

import "sync"

// Mutex is like sync.Mutex. The zero value is unlocked.
type Mutex struct {
	once sync.Once
	held chan struct{}
}

func (m *Mutex) channel() chan struct{} {
	m.once.Do(func() { m.held = make(chan struct{}, 1) })
	return m.held
}

// Lock waits until m is free, and locks it.
func (m *Mutex) Lock() { m.channel() <- struct{}{} }

// TryLock locks m if it is free, and reports whether it was.
func (m *Mutex) TryLock() bool {
	select {
	case m.channel() <- struct{}{}:
		return true
	default:
		return false
	}
}

// Unlock unlocks m, which must be locked.
func (m *Mutex) Unlock() { <-m.channel() }
