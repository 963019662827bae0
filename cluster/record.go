package cluster

import (
	"bytes"
	"encoding/json"

	"go.etcd.io/bbolt"
)

// The first byte of every stored value identifies its format.
const (
	recordFormat = 1 // JSON
	packedFormat = 2 // packed fields; see pack.go
)

// get reads a record. A record in an unknown format counts as absent; the schema check
// rejects files that contain any.
func get[T any](b *bbolt.Bucket, name string) (v T, ok bool) {
	return decodeRecord[T](b.Get([]byte(name)))
}

func decodeRecord[T any](value []byte) (v T, ok bool) {
	if len(value) == 0 {
		return v, false
	}
	if p, ok := any(&v).(packed); ok && value[0] == packedFormat {
		return v, p.unpack(value[1:])
	}
	if value[0] != recordFormat {
		return v, false
	}
	err := json.Unmarshal(value[1:], &v)
	return v, err == nil
}

// put writes a record. It fails without changing anything if v cannot be encoded or
// name is not a valid key.
func put(b *bbolt.Bucket, name string, v any) error {
	if p, ok := v.(packed); ok {
		return b.Put([]byte(name), p.pack([]byte{packedFormat}))
	}
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return b.Put([]byte(name), append([]byte{recordFormat}, text...))
}

// all returns every record of a bucket in key order.
func all[T any](b *bbolt.Bucket) []T { return scan[T](b, "", "", 0, nil) }

// scan returns up to limit records whose keys start with prefix and sort after
// after, in key order. A limit of 0 means all. keep, if not nil, filters them.
func scan[T any](b *bbolt.Bucket, prefix, after string, limit int, keep func(T) bool) []T {
	var list []T
	c := b.Cursor()
	k, v := c.Seek([]byte(max(prefix, after+"\x00")))
	for ; k != nil && bytes.HasPrefix(k, []byte(prefix)) && (limit <= 0 || len(list) < limit); k, v = c.Next() {
		if r, ok := decodeRecord[T](v); ok && (keep == nil || keep(r)) {
			list = append(list, r)
		}
	}
	return list
}
