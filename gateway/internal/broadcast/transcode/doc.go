// Package transcode adds transcoded layers, called rungs, to the publications of rooms
// with transcode auto. It runs on the publisher's node.
//
// A [Service] has a goroutine for each such room with a local publisher. For each
// publication and output codec, that goroutine plans the rungs from the demand and the
// source, and supervises one job that encodes them all. A job reads the source like any
// other output of its track, so nothing that happens to it affects viewers of the source.
//
// A rung is a derived track that outlives jobs. When the plan changes, the new job starts
// beside the old one, and each rung changes over at a keyframe.
package transcode
