package parquet

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestPreflight(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	must(t, os.WriteFile(file, []byte("text"), 0o600))
	const server = "http://127.0.0.1:1"
	for _, c := range []struct {
		cfg  Config
		want string
	}{
		{Config{Store: dir}, ""},
		{Config{Store: filepath.Join(dir, "new", "events")}, ""},
		{Config{Store: server + "/bucket"}, ""},
		{Config{Store: "s3://bucket/prefix", Endpoint: server}, ""},
		{Config{}, "neither"},
		{Config{Store: file}, "not a directory"},
		{Config{Store: "gs://bucket/prefix"}, "neither s3://"},
		{Config{Store: "s3:/bucket", Endpoint: server}, "no bucket"},
		{Config{Store: server}, "no bucket"},
		{Config{Store: "http://user:password@127.0.0.1:1/bucket"}, "only a host"},
		{Config{Store: server + "/bucket", CA: file}, "PEM"},
	} {
		c.cfg.AccessKey, c.cfg.SecretKey = "access", "secret"
		err := c.cfg.Preflight()
		if (err == nil) != (c.want == "") || err != nil && (!strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "password")) {
			t.Errorf("%s: got %v, want %q", c.cfg.Store, err, c.want)
		}
	}
	if entries, _ := os.ReadDir(dir); len(entries) != 1 {
		t.Errorf("got %v, want nothing created", entries)
	}
}

func TestDefaultPrefix(t *testing.T) {
	for location, want := range map[string]string{
		"s3://bucket":               "s3://bucket/analytics",
		"s3://bucket/":              "s3://bucket/analytics",
		"s3://bucket/a":             "s3://bucket/a",
		"http://127.0.0.1/bucket/":  "http://127.0.0.1/bucket/analytics",
		"http://127.0.0.1/bucket/a": "http://127.0.0.1/bucket/a",
	} {
		if got := withDefaultPrefix(location); got != want {
			t.Errorf("%s: got %s, want %s", location, got, want)
		}
	}
}
