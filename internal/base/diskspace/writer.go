package diskspace

import (
	"context"
	"strings"
)

// Writer names on whose behalf the registry is written. On a full disk, each writer gets a share of
// the registry's last space. It is empty for a node's own writes. Nodes send it to each other.
type Writer string

// Class is the part of a Writer that decides how much of the last space it must leave to others.
type Class string

// The classes, from the one that is refused first.
const (
	Client    Class = "client"    // moderates no room
	Moderator Class = "moderator" // moderates single rooms
	Tenant    Class = "tenant"    // moderates all rooms with a prefix
	Operator  Class = "operator"  // administers all rooms
)

// Retries is the writer of everything that a node repeats after a client's write has failed. No
// client has its name.
const Retries = Writer(Tenant + ":\x00retries")

// Named returns the writer of the class that has a name.
func (c Class) Named(name string) Writer { return Writer(string(c) + ":" + name) }

// Class returns the class of w, or "" if w is empty.
func (w Writer) Class() Class {
	class, _, _ := strings.Cut(string(w), ":")
	return Class(class)
}

type writerKey struct{}

// WithWriter returns a context whose writes to the registry are charged to w.
func WithWriter(ctx context.Context, w Writer) context.Context {
	return context.WithValue(ctx, writerKey{}, w)
}

// WriterOf returns the writer given to WithWriter, or "".
func WriterOf(ctx context.Context) Writer {
	w, _ := ctx.Value(writerKey{}).(Writer)
	return w
}
