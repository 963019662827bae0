package cluster

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"

	"go.etcd.io/bbolt"
)

// A backup is a state file followed by its SHA-256, which bbolt and older versions
// ignore. Older backups lack the checksum. A state file is a multiple of
// minPageSize long, so the length tells the two apart.
const minPageSize = 512

// Backup writes a consistent copy of the registry, which Restore can read. It calls to
// with the size in bytes and writes to the returned writer. The copy contains secrets.
func (n *Node) Backup(to func(size int64) io.Writer) error {
	return n.machine.view(func(tx *bbolt.Tx) error {
		w, sum := to(tx.Size()+sha256.Size), sha256.New()
		if _, err := tx.WriteTo(io.MultiWriter(w, sum)); err != nil {
			return err
		}
		_, err := w.Write(sum.Sum(nil))
		return err
	})
}

// BackupSummary describes a restored backup.
type BackupSummary struct {
	Rooms, Revocations int
	Verified           bool // false if the backup has no checksum
}

// RestoreBackup creates a one-node cluster from a backup. It returns ErrConflict
// if dir holds a registry, and ErrDamaged if the checksum does not match or a
// record does not decode.
func RestoreBackup(dir string, backup io.Reader) (summary BackupSummary, err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return summary, fmt.Errorf("restore: %w", err)
	}
	err = rebuildCluster(dir, func(n *Node, _ *snapshots) (base recoveryBase, err error) {
		if _, err := n.store.Get(voterKey); err == nil {
			return base, fmt.Errorf("%w: a registry already exists", ErrConflict)
		} else if !errors.Is(err, errNoKey) {
			return base, err
		}
		if summary, err = n.machine.loadBackup(backup); err != nil {
			return base, fmt.Errorf("read the backup: %w", err)
		}
		base.last, base.term = n.machine.applied.Load(), 1
		base.voter, err = n.store.identify(false, true)
		return base, err
	})
	return summary, err
}

func (m *machine) loadBackup(backup io.Reader) (summary BackupSummary, err error) {
	r := &backupReader{in: bufio.NewReader(backup), sum: sha256.New()}
	if err := m.adopt(r); err != nil {
		return summary, err
	}
	err = m.view(func(tx *bbolt.Tx) error {
		summary = BackupSummary{tx.Bucket(roomBucket).Stats().KeyN, tx.Bucket(revocationBucket).Stats().KeyN, r.verified}
		return errors.Join(
			checkRecords(tx, roomBucket, func(r Room) string { return r.Name }),
			checkRecords(tx, revocationBucket, func(r Revocation) string { return r.ID }),
			checkRecords(tx, keyBucket, func(k Key) string { return k.ID }),
			checkRecords(tx, nodeBucket, func(m Member) string { return m.Node }),
			checkRecords(tx, ownerBucket, func(o Owner) string { return o.Room }),
			checkRecords(tx, entryBucket, func(e Entry) string { return entryID(e.Table, e.Key) }),
			checkRecords[requestRecord](tx, requestBucket, nil),
		)
	})
	return summary, err
}

// checkRecords verifies that every record of a bucket decodes without unknown
// fields and, unless key is nil, is stored under its own key.
func checkRecords[T any](tx *bbolt.Tx, bucket []byte, key func(T) string) error {
	return tx.Bucket(bucket).ForEach(func(k, v []byte) error {
		record, ok := decodeRecord[T](v)
		if ok && v[0] == recordFormat {
			strict := json.NewDecoder(bytes.NewReader(v[1:]))
			strict.DisallowUnknownFields()
			ok = strict.Decode(new(T)) == nil
		}
		if !ok || key != nil && key(record) != string(k) {
			return fmt.Errorf("%w: the record of %s %q is invalid", ErrDamaged, bucket, k)
		}
		return nil
	})
}

// backupReader yields the state file of a backup and verifies the checksum at its end.
type backupReader struct {
	in       *bufio.Reader
	sum      hash.Hash
	left     int // buffered bytes that are known to belong to the state file
	verified bool
}

func (r *backupReader) Read(b []byte) (int, error) {
	if r.left == 0 {
		next, err := r.in.Peek(minPageSize)
		if errors.Is(err, io.EOF) && len(next) > 0 {
			r.verified = bytes.Equal(next, r.sum.Sum(nil))
			if !r.verified {
				return 0, fmt.Errorf("%w: wrong checksum: the file is corrupt, incomplete or not a backup", ErrDamaged)
			}
		}
		if err != nil {
			return 0, err
		}
		r.left = r.in.Buffered() / minPageSize * minPageSize
	}
	size, err := io.TeeReader(r.in, r.sum).Read(b[:min(len(b), r.left)])
	r.left -= size
	return size, err
}
