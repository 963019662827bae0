package matroska_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/media/matroska"
)

var header = matroska.Header{
	Tracks: []frames.Track{
		{Kind: "audio", Codec: frames.Opus, Rate: 48000, Channels: 2, Config: []byte{0, 2, 0, 0, 0, 0, 0xBB, 0x80, 0, 0, 0}},
		{Kind: "video", Codec: frames.VP8, Rate: 90000, Width: 640, Height: 360},
	},
	Note: []byte(`{"room":"a"}`),
}

// clusters returns n clusters of one second, with a keyframe every other second and
// audio slightly ahead.
func clusters(n int) []matroska.Cluster {
	var all []matroska.Cluster
	for i := range n {
		second := time.Duration(i) * time.Second
		c := matroska.Cluster{Time: second, Note: []byte{'{', '"', 'n', '"', ':', '0' + byte(i%10), '}'}}
		for f := range 3 {
			at := second + time.Duration(f)*333*time.Millisecond
			c.Frames = append(c.Frames,
				matroska.Placed{Track: 0, At: max(0, at-20*time.Millisecond), Key: true, Data: []byte{byte(i), 1, byte(f)}},
				matroska.Placed{Track: 1, At: at, Key: f == 0 && i%2 == 0, Data: bytes.Repeat([]byte{byte(i), byte(f)}, 50*f)})
		}
		all = append(all, c)
	}
	return all
}

// spool writes a file and returns its path and the sums after each cluster.
func spool(t testing.TB, all []matroska.Cluster, end func(*matroska.Writer) error) (path string, sums [][32]byte) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "spool.mkv")
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	w, err := matroska.Create(f, header)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range all {
		if err := w.Write(c); err != nil {
			t.Fatal(err)
		}
		sums = append(sums, w.Sum())
	}
	if err := end(w); err != nil {
		t.Fatal(err)
	}
	return path, sums
}

func leaveOpen(*matroska.Writer) error { return nil }

// read returns the parts of a file up to the end or an error.
func read(b []byte) (parts []*matroska.Part, err error) {
	r, err := matroska.Open(bytes.NewReader(b), int64(len(b)))
	for err == nil {
		var p *matroska.Part
		if p, err = r.Next(); err == nil {
			parts = append(parts, p)
		}
	}
	return parts, err
}

func TestSpoolRoundTrip(t *testing.T) {
	for name, end := range map[string]func(*matroska.Writer) error{"open": leaveOpen, "closed": (*matroska.Writer).Close} {
		t.Run(name, func(t *testing.T) {
			all := clusters(7)
			path, sums := spool(t, all, end)
			b, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			r, err := matroska.Open(bytes.NewReader(b), int64(len(b)))
			if err != nil {
				t.Fatal(err)
			}
			if !reflect.DeepEqual(r.Header(), header) {
				t.Errorf("header: got %+v, want %+v", r.Header(), header)
			}
			for i, want := range all {
				p, err := r.Next()
				if err != nil {
					t.Fatal(err)
				}
				if p.Time != want.Time || !bytes.Equal(p.Note, want.Note) || p.Sum != sums[i] || len(p.Frames) != len(want.Frames) {
					t.Errorf("cluster %d: got %+v, want %+v", i, p, want)
				}
				for j, f := range p.Frames {
					want := want.Frames[j]
					data := b[f.Offset : f.Offset+int64(f.Size)]
					if f.At != want.At || f.Key != want.Key || int(f.Track) != want.Track || !bytes.Equal(data, want.Data) {
						t.Errorf("cluster %d frame %d: got %+v, want %+v", i, j, f, want)
					}
				}
			}
			if _, err := r.Next(); !errors.Is(err, io.EOF) {
				t.Errorf("after the last cluster: %v, want EOF", err)
			}
		})
	}
}

func TestSpoolCarriesTelephoneCodecs(t *testing.T) {
	var h matroska.Header
	for _, codec := range []string{frames.PCMU, frames.PCMA, frames.G722} {
		h.Tracks = append(h.Tracks, frames.Track{Kind: "audio", Codec: codec, Rate: 8000, Channels: 1})
	}
	f, err := os.Create(filepath.Join(t.TempDir(), "spool.mkv"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	w, err := matroska.Create(f, h)
	if err != nil {
		t.Fatal(err)
	}
	r, err := matroska.Open(f, w.Size())
	if err != nil {
		t.Fatal(err)
	}
	if got := r.Header().Tracks; !reflect.DeepEqual(got, h.Tracks) {
		t.Errorf("got %+v, want %+v", got, h.Tracks)
	}
}
