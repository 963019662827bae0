package objectstore_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

// config returns a valid Config for url.
func config(url string) objectstore.Config {
	cfg := objectstore.DefaultConfig()
	cfg.URL, cfg.AccessKey, cfg.SecretKey = url, "access", "s3cret-s3cret"
	return cfg
}

// open opens a store until the test ends.
func open(t *testing.T, cfg objectstore.Config) *objectstore.Store {
	t.Helper()
	s, err := objectstore.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func TestURLs(t *testing.T) {
	for text, want := range map[string]string{
		"s3://bucket":                              "s3://bucket/recordings/k",
		"s3://bucket/a/b/":                         "s3://bucket/a/b/k",
		"https://host.example:9000/bucket":         "s3://bucket/recordings/k",
		"http://127.0.0.1:9000/bucket/here":        "s3://bucket/here/k",
		"https://s3.eu-west-1.amazonaws.com/bkt/p": "s3://bkt/p/k",
	} {
		if got := open(t, config(text)).URL("k"); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
	for _, text := range []string{
		"", "bucket", "s3://", "s3://b", "https://host.example/", "file:///tmp", "ftp://host/bucket", "https://b.s3.eu-west-1.amazonaws.com/prefix",
		"https://who:passw0rd@host.example/bucket", "https://host.example/bucket?token=passw0rd", "https://passw0rd\x7f/bucket",
	} {
		if _, err := objectstore.Open(config(text)); err == nil || strings.Contains(err.Error(), "passw0rd") {
			t.Errorf("%s: error %v", text, err)
		}
	}
	cfg := config("s3://bucket/p")
	cfg.Endpoint = "https://minio.example:9000"
	if got := open(t, cfg).URL("k"); got != "s3://bucket/p/k" {
		t.Errorf("with an endpoint: %s", got)
	}
	cfg.URL = "https://host.example/bucket"
	if _, err := objectstore.Open(cfg); err == nil {
		t.Error("two endpoints were accepted")
	}
}

// TestCredentials checks that credentials are found where the AWS tools look for them,
// and that a partial pair is not completed from another source.
func TestCredentials(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	none := config("https://host.example/bucket")
	none.AccessKey, none.SecretKey = "", ""
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_ACCESS_KEY", "AWS_SECRET_ACCESS_KEY", "AWS_SECRET_KEY", "AWS_PROFILE"} {
		t.Setenv(name, "")
	}
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", file)
	if _, err := objectstore.Open(none); err == nil || !strings.Contains(err.Error(), "AWS_SHARED_CREDENTIALS_FILE") {
		t.Errorf("without credentials: %v", err)
	}
	if err := os.WriteFile(file, []byte("[default]\naws_access_key_id = a\naws_secret_access_key = b\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	open(t, none)
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	t.Setenv("AWS_ACCESS_KEY_ID", "a")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "b")
	open(t, none)
	half := none
	half.AccessKey = "a"
	if _, err := objectstore.Open(half); err == nil {
		t.Error("an access key without a secret was accepted")
	}
}
