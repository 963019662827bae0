package diskspace

import "context"

// Retries is the writer of everything that a node repeats after a client's write has failed. No
// client has its name.
const Retries = "\x00retries"

type writerKey struct{}

// WithWriter names the client on whose behalf the registry is written. On a full disk, each
// client gets a share of the registry's last space. A write without one is not limited.
func WithWriter(ctx context.Context, client string) context.Context {
	return context.WithValue(ctx, writerKey{}, client)
}

// WriterOf returns the name given to WithWriter, or "".
func WriterOf(ctx context.Context) string {
	client, _ := ctx.Value(writerKey{}).(string)
	return client
}
