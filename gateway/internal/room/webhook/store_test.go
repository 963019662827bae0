package webhook_test

import (
	"bytes"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.etcd.io/bbolt"

	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func itoa(n int) string { return strconv.Itoa(n) }

// populatedConfig creates an outbox file with pending events and one dead letter, and
// returns its configuration.
func populatedConfig(t *testing.T) webhook.Config {
	t.Helper()
	r := newReceiver(t)
	cfg := fastConfig(t, r.server.URL)
	cfg.Tries = 1
	reject(r, 1)
	o := open(t, cfg)
	o.Put(event("a", 1))
	testwait.Eventually(t, "a dead letter", func() bool { return endpointStatus(t, o).Dead == 1 })
	r.respondWith(status(http.StatusServiceUnavailable))
	for n := 2; n <= 200; n++ {
		o.Put(event("a", n))
	}
	if err := o.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := o.Close(); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// However the file is damaged, Open succeeds, by setting it aside or by reading what is
// intact, and new events are sent.
func TestDamagedFile(t *testing.T) {
	source := populatedConfig(t)
	good, err := os.ReadFile(source.Path)
	if err != nil {
		t.Fatal(err)
	}
	cases := map[string][]byte{
		"empty":     {},
		"text":      []byte(strings.Repeat("no database\n", 2000)),
		"cut":       good[:len(good)/3],
		"one page":  good[:4096],
		"zeros":     make([]byte, len(good)),
		"no meta":   append(make([]byte, 8192), good[8192:]...),
		"only meta": append(append([]byte{}, good[:8192]...), make([]byte, len(good)-8192)...),
	}
	for n := byte(100); n < 110; n++ { // a key that is out of order hides its neighbours from a search
		key := []byte{0, 0, 0, 0, 0, 0, 0, n, 'a', '{'}
		cases["key "+itoa(int(n))] = bytes.ReplaceAll(good, key, append([]byte{0x7f}, key[1:]...))
	}
	random := rand.New(rand.NewPCG(1, 1))
	used := 16 * 4096 // pages in use
	for i := range 20 {
		noise := append([]byte{}, good...)
		at := 8192 + random.IntN(min(len(noise), used)-8192-600)
		for j := range 600 {
			noise[at+j] = byte(random.Uint32())
		}
		cases["noise "+itoa(i)] = noise
	}
	setAside := 0
	for name, content := range cases {
		t.Run(name, func(t *testing.T) {
			r := newReceiver(t)
			cfg := fastConfig(t, r.server.URL)
			var log strings.Builder
			cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
			if err := os.WriteFile(cfg.Path, content, 0o600); err != nil {
				t.Fatal(err)
			}
			o := open(t, cfg)
			o.Put(event("new", 1))
			testwait.Eventually(t, "a new event arrives", func() bool { return r.acceptedCount() > 0 })
			if _, _, err := o.Dead("", 10); err != nil {
				t.Logf("dead letters: %v", err)
			}
			found, err := filepath.Glob(cfg.Path + ".damaged-*")
			if err != nil {
				t.Fatal(err)
			}
			if len(found) > 0 {
				setAside++
				if kept, err := os.ReadFile(found[0]); err != nil || len(kept) < len(content) {
					t.Errorf("the file that was set aside has %d bytes, %v", len(kept), err)
				}
			}
			if err := o.Close(); err != nil {
				t.Error(err)
			}
			if set := strings.Contains(log.String(), "was set aside"); set != (len(found) > 0) {
				t.Errorf("%d files were set aside, the log says: %s", len(found), log.String())
			}
		})
	}
	if setAside < 15 {
		t.Errorf("only %d of %d files were found to be damaged", setAside, len(cases))
	}
}

func TestLaterFormat(t *testing.T) {
	cfg := populatedConfig(t)
	db, err := bbolt.Open(cfg.Path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(db.Update(func(tx *bbolt.Tx) error { return tx.Bucket([]byte("meta")).Put([]byte("format"), []byte("2")) }), db.Close())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := webhook.Open(cfg); err == nil || !strings.Contains(err.Error(), "later version") {
		t.Errorf("got %v", err)
	}
	if _, err := os.Stat(cfg.Path); err != nil {
		t.Errorf("the file is gone: %v", err)
	}
}

func TestNoDirectory(t *testing.T) {
	r := newReceiver(t)
	cfg := fastConfig(t, r.server.URL)
	cfg.Path = filepath.Join(cfg.Path, "nothing", "webhooks.db")
	if _, err := webhook.Open(cfg); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v", err)
	}
}

// The events of a removed endpoint stay in the file until it is configured again or
// they expire.
func TestRemovedEndpoint(t *testing.T) {
	cfg := populatedConfig(t)
	old := cfg.URLs
	other := newReceiver(t)
	cfg.URLs = []string{other.server.URL}
	o := open(t, cfg)
	o.Put(event("b", 1))
	testwait.Eventually(t, "the other gets its event", func() bool { return other.acceptedCount() == 1 })
	if dead := deadLetters(t, o); len(dead) != 1 || !errors.Is(o.Replay(dead[0].ID), webhook.ErrNotFound) {
		t.Errorf("got %v", dead)
	}
	if err := o.Close(); err != nil {
		t.Fatal(err)
	}
	cfg.URLs = old
	if s := endpointStatus(t, open(t, cfg)); s.Backlog != 199 || s.Dead != 1 {
		t.Errorf("got %+v", s)
	}
}

func TestValidate(t *testing.T) {
	for name, change := range map[string]func(*webhook.Config){
		"no secret":   func(c *webhook.Config) { c.Secrets = nil },
		"bad URL":     func(c *webhook.Config) { c.URLs = []string{"ftp://example.com"} },
		"no host":     func(c *webhook.Config) { c.URLs = []string{"https:///path"} },
		"only a port": func(c *webhook.Config) { c.URLs = []string{"https://:443/path"} },
		"not a URL":   func(c *webhook.Config) { c.URLs = []string{"http://a b/\x7f"} },
		"user":        func(c *webhook.Config) { c.URLs = []string{"https://a:secret@example.com"} },
		"fragment":    func(c *webhook.Config) { c.URLs = []string{"https://example.com/#x"} },
		"twice":       func(c *webhook.Config) { c.URLs = append(c.URLs, c.URLs[0]) },
		"too many": func(c *webhook.Config) {
			c.URLs = nil
			for i := range 17 {
				c.URLs = append(c.URLs, "https://example.com/"+itoa(i))
			}
		},
		"no tries":              func(c *webhook.Config) { c.Tries = 0 },
		"no workers":            func(c *webhook.Config) { c.Workers = 0 },
		"no age":                func(c *webhook.Config) { c.MaxAge = 0 },
		"MinWait above MaxWait": func(c *webhook.Config) { c.MinWait = c.MaxWait + 1 },
		"no space":              func(c *webhook.Config) { c.MaxBytes = 0 },
		"no queue":              func(c *webhook.Config) { c.MaxQueue = 0 },
		"no timeout":            func(c *webhook.Config) { c.Timeout = -time.Second },
	} {
		cfg := fastConfig(t, "https://example.com/?key=secret")
		if err := cfg.Validate(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		change(&cfg)
		err := cfg.Validate()
		if err == nil || strings.Contains(err.Error(), "secret@") || strings.Contains(err.Error(), "key=") {
			t.Errorf("%s: got %v", name, err)
		}
		if _, err := webhook.Open(cfg); err == nil {
			t.Errorf("%s: Open succeeded", name)
		}
	}
}

// A corrupt record loses only its own event. Open succeeds and later events are sent.
func TestCorruptRecords(t *testing.T) {
	for _, garbage := range [][]byte{{}, {0xc0, 1, 2}, []byte("null"), []byte("{}"), []byte(`{"body":`), []byte(`{"body":1,"since":"soon"}`)} {
		t.Run(string(garbage), func(t *testing.T) {
			cfg := populatedConfig(t)
			corruptOldest(t, cfg.Path, garbage)
			r := newReceiver(t)
			cfg.URLs = []string{r.server.URL} // the corrupt records belong to another endpoint and must not matter
			o := open(t, cfg)
			o.Put(event("a", 1000))
			testwait.Eventually(t, "the new event arrives", func() bool { return r.acceptedCount() > 0 })
			if err := o.Close(); err != nil {
				t.Fatal(err)
			}
		})
		t.Run(string(garbage)+" at the same endpoint", func(t *testing.T) {
			r := newReceiver(t)
			r.respondWith(status(http.StatusServiceUnavailable))
			cfg := fastConfig(t, r.server.URL)
			o := open(t, cfg)
			for n := range 10 {
				o.Put(event("a", n+1))
			}
			if err := errors.Join(o.Sync(t.Context()), o.Close()); err != nil {
				t.Fatal(err)
			}
			corruptOldest(t, cfg.Path, garbage)
			r.respondWith(status(http.StatusNoContent))
			o = open(t, cfg)
			testwait.Eventually(t, "all but the corrupt event are delivered", func() bool {
				s := endpointStatus(t, o)
				return s.Backlog == 0 && s.Dropped == 1 && s.Dead == 0
			})
			if err := o.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// corruptOldest overwrites the oldest record of every bucket in a file.
func corruptOldest(t *testing.T, path string, value []byte) {
	t.Helper()
	db, err := bbolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	err = db.Update(func(tx *bbolt.Tx) error {
		return tx.ForEach(func(_ []byte, b *bbolt.Bucket) error {
			for _, part := range []string{"pending", "dead"} {
				inner := b.Bucket([]byte(part))
				if inner == nil {
					continue
				}
				if k, _ := inner.Cursor().First(); k != nil {
					n++
					if err := inner.Put(bytes.Clone(k), value); err != nil {
						return err
					}
				}
			}
			return nil
		})
	})
	if err := errors.Join(err, db.Close()); err != nil || n == 0 {
		t.Fatalf("%d records corrupted, %v", n, err)
	}
}
