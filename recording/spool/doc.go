// Package spool reads and writes the crash-safe files in which a recorder stores
// frames.
//
// A spool file is a Matroska file (see package matroska) with the frames of one
// publisher's session. JSON notes, one in the header and one in each cluster, hold what
// the container cannot: RTP timestamps, packet numbers, holes, and the mapping from
// each track's clock to the node's. With them, a finished file can be built from spool
// files alone.
//
// A Writer writes Runs, and Read returns Streams. The package uses no goroutines or
// locks.
package spool
