// Package objectstore uploads finished recordings to S3-compatible object storage and reads
// them back.
//
// [Store.Put] survives any number of network failures, server outages and process
// restarts. A note next to the file records the upload's progress, so that the next Put
// resumes it without resending parts. Each part is sent with its SHA-256, which lets
// the server reject corrupted data, and the completed object is compared with the file.
//
// Retention is the caller's job: the package deletes no recordings on its own.
//
// The only goroutines are those of the HTTP connections, which [Store.Close] closes.
// Store.mu guards the set of active uploads and is never held during I/O.
package objectstore
