package parquet

import (
	"errors"
	"os"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress/zstd"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
)

const (
	rowsPerWrite = 512
	pageSize     = 128 << 10
)

// file writes one Parquet file. Its compressed pages stay in memory until finish.
type file struct {
	out    *os.File
	writer *parquet.GenericWriter[row]
	rows   []row // not yet passed to writer
}

func createFile(name string) (*file, error) {
	out, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600) //nolint:gosec // a file of the outbox
	if err != nil {
		return nil, err
	}
	codec := &zstd.Codec{Level: zstd.SpeedFastest} // the files are only a few percent larger
	// All readers support pages of version 1.
	w := parquet.NewGenericWriter[row](out, parquet.Compression(codec), parquet.DataPageVersion(1), parquet.PageBufferSize(pageSize))
	return &file{out: out, writer: w}, nil
}

func (f *file) add(e *schema.Event) error {
	f.rows = append(f.rows, newRow(e))
	if len(f.rows) < rowsPerWrite {
		return nil
	}
	return f.writeRows()
}

func (f *file) writeRows() error {
	_, err := f.writer.Write(f.rows)
	f.rows = f.rows[:0]
	return err
}

// finish completes the file and makes it durable. The caller closes f.out.
func (f *file) finish() error {
	return errors.Join(f.writeRows(), f.writer.Close(), f.out.Sync())
}
