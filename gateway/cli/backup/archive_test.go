package backup

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
)

// entry is a file of a test archive. With a Size in its header, the archive ends after the header.
type entry struct {
	tar.Header
	content string
}

func regular(name, content string) entry { return entry{tar.Header{Name: name}, content} }

func archiveOf(t testing.TB, entries ...entry) []byte {
	t.Helper()
	var out bytes.Buffer
	compressed := gzip.NewWriter(&out)
	archive := tar.NewWriter(compressed)
	for _, e := range entries {
		e.Size += int64(len(e.content))
		if err := archive.WriteHeader(&e.Header); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(archive, e.content); err != nil {
			t.Fatal(err)
		}
	}
	archive.Close()
	compressed.Close()
	return out.Bytes()
}

func TestRestoreRefusesBadArchives(t *testing.T) {
	t.Parallel()
	parent, path := t.TempDir(), filepath.Join(t.TempDir(), "backup")
	dir, outside := filepath.Join(parent, "new"), filepath.Join(parent, "outside")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	first, config := regular(manifestName, `{"format":1}`), regular("node/sluice.yaml", "")
	for i, tc := range []struct {
		want    string
		content []byte
	}{
		{"incomplete", nil},
		{"not a file of sluice backup", []byte("http: 127.0.0.1:8080\n")},
		{"not a file of sluice backup", archiveOf(t, regular("README", "text"))},
		{"newer version", archiveOf(t, regular(manifestName, `{"format":2}`))},
		{"at most 4 GiB", archiveOf(t, first, entry{Name: "large", Size: maxSize + 1})},
		{"inside the directory", archiveOf(t, first, regular("../../outside", "text"))},
		{"inside the directory", archiveOf(t, first, regular(outside, "text"))},
		{"not a regular file", archiveOf(t, first, entry{Name: "node", Typeflag: tar.TypeSymlink, Linkname: parent})},
		{"outside the directory", archiveOf(t, first, regular("node/sluice.yaml", fmt.Sprintf("data: %q", outside)))},
		{"unknown setting", archiveOf(t, first, regular("node/sluice.yaml", "future: 1"))},
		{`lacks "node/keys.txt"`, archiveOf(t, regular(manifestName, `{"format":1,"files":{"node/keys.txt":"00"}}`), config)},
		{`"node/sluice.yaml" was changed`, archiveOf(t, regular(manifestName, `{"format":1,"files":{"node/sluice.yaml":"00"}}`), config)},
		{"damaged", archiveOf(t, first, config, config)},
		{"damaged", archiveOf(t, first, config)},
		{"damaged", archiveOf(t, first, config, regular(registryName, "text"))},
	} {
		if err := os.WriteFile(path, tc.content, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Restore(t.Context(), path, dir); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("case %d: got %v, want %q", i, err, tc.want)
		}
		left, _ := os.ReadDir(dir)
		beside, _ := os.ReadDir(parent)
		if len(left) != 0 || len(beside) != 1 {
			t.Fatalf("case %d: got %v in the directory and %v in its parent, want nothing new", i, left, beside)
		}
	}
}

func TestUnpackAcceptsRepackedArchives(t *testing.T) {
	t.Parallel()
	const key = "secret"
	repacked := archiveOf(t,
		entry{Name: "./", Typeflag: tar.TypeDir},
		regular("./node/keys.txt", key),
		regular("./"+manifestName, fmt.Sprintf(`{"format":1,"files":{"node/keys.txt":"%x"}}`, sha256.Sum256([]byte(key)))))
	decompressed, err := gzip.NewReader(bytes.NewReader(repacked))
	if err != nil {
		t.Fatal(err)
	}
	for _, archive := range []io.Reader{bytes.NewReader(repacked), decompressed} {
		dir := t.TempDir()
		_, err := unpack(t.Context(), archive, dir)
		if got, _ := os.ReadFile(filepath.Join(dir, nodeDir, "keys.txt")); err != nil || string(got) != key {
			t.Errorf("%T: got %q and %v, want the key", archive, got, err)
		}
	}
}

// A setting that names a path in a new way needs a case in addSetting.
func TestEveryPathSettingIsKnown(t *testing.T) {
	t.Parallel()
	for _, s := range settingsOf(new(gateway.Config)) {
		isPath := strings.Contains(s.placeholder, "FILE") || strings.HasPrefix(s.placeholder, "DIR") ||
			strings.HasSuffix(s.name, "-file") || strings.HasSuffix(s.name, "-dir")
		if isPath && !slices.Contains([]string{"FILE", "DIR", "DIR|URL", "URL=FILE,..."}, s.placeholder) {
			t.Errorf("%s: a backup does not know the placeholder %q", s.name, s.placeholder)
		}
	}
}

func FuzzUnpack(f *testing.F) {
	f.Add(archiveOf(f, regular(manifestName, `{"format":1}`), regular("node/keys.txt", "key"), regular("../outside", "text")))
	f.Fuzz(func(t *testing.T, content []byte) {
		parent := t.TempDir()
		_, _ = unpack(t.Context(), bytes.NewReader(content), filepath.Join(parent, "new")) // most inputs are invalid
		entries, _ := os.ReadDir(parent)
		for _, e := range entries {
			if e.Name() != "new" {
				t.Errorf("got %s outside the directory", e.Name())
			}
		}
	})
}
