package sfu

import (
	"maps"
	"time"
)

// ExpectPublishers lets viewers subscribe to the rooms for the time d as if Settings.Wait were set, even
// if a room does not exist. They still end after Config.Linger without a publisher.
func (rs *Rooms) ExpectPublishers(rooms []string, d time.Duration) {
	now := time.Now()
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if rs.expected == nil {
		rs.expected = make(map[string]time.Time)
	}
	maps.DeleteFunc(rs.expected, func(_ string, until time.Time) bool { return now.After(until) })
	for _, room := range rooms {
		rs.expected[room] = now.Add(d)
	}
}

func (rs *Rooms) expectsPublisher(room string) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	until, ok := rs.expected[room]
	return ok && time.Now().Before(until)
}
