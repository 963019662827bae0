// Package whipclient is the client side of WHIP and WHEP. Client.Open opens one session.
// Client.Stay keeps a session open across node moves and failures, and splices the media
// of successive sessions into one stream.
//
// Open starts no goroutines. Stay runs an event loop on the caller's goroutine, which owns
// the reconnection state and runs the Read and Told callbacks. Other goroutines make HTTP
// requests and read the event stream and the tracks. They pass their results to the loop
// over channels, and Stay waits for them before it returns.
//
// ClientSession.mu serializes PATCH requests, and liveSession.mu guards the start of track
// readers. The two are never held together.
//
// Package session exposes this package as public API, so errors carry its prefix.
package whipclient
