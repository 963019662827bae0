// Package events delivers the events of a room to its subscribers. Each room has one
// ordered log, so all subscribers see the same events in the same order, whether they
// use server-sent events, WebSocket or webhooks.
//
// A [Hub] holds the logs. [Hub.Publish] numbers an event, encodes it once, adds it to a
// ring buffer and to the room's state, and wakes the listeners. It never waits for a
// client. A [Listener] is a position in a log. A listener that falls behind the ring
// buffer receives a snapshot of the state instead of the events that it missed, so a
// slow client costs a room no more than that snapshot.
//
// The package runs on its callers' goroutines. [Hub.Run] removes idle logs. ServeSSE
// and ServeWebSocket run until their listener ends, and ServeWebSocket waits for the
// goroutine that reads the connection.
//
// The lock order is a log's mutex, then that of the hub or of the sink queue. No lock
// is held during a callback.
package events
