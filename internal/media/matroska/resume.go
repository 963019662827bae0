package matroska

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
)

// Resume skips damage and positions the Reader at the next intact cluster. It returns
// io.EOF if there is none. That cluster's link in the hash chain cannot be checked, but
// later links are.
func (r *Reader) Resume() error {
	id := binary.BigEndian.AppendUint32(nil, idCluster)
	for from := r.at; from < r.size; {
		b, err := r.read(from, min(r.size-from, 1<<16))
		if err != nil {
			return err
		}
		i := bytes.Index(b, id)
		if i < 0 {
			from += int64(max(len(b)-len(id)+1, 1))
			continue
		}
		from += int64(i)
		b, err = r.cluster(from)
		if err == nil {
			if _, ok := r.parseCluster(b); ok {
				r.at, r.lost = from, true
				return nil
			}
		} else if damage := (*DamageError)(nil); !errors.As(err, &damage) {
			return err
		}
		from++
	}
	return io.EOF
}
