//go:build e2e

package objectstore_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
)

// TestE2ECheck checks that each missing permission is reported and that the probe
// object is removed.
func TestE2ECheck(t *testing.T) {
	r := newFixture(t, 0)
	must(t, r.store.Check(t.Context()))
	ops := []storetest.Op{storetest.PutObject, storetest.GetObject, storetest.ListUploads, storetest.DeleteObject}
	for _, op := range ops {
		if left := r.Objects(); len(left) != 0 {
			t.Errorf("before denying %s: Check left %q", op, left)
		}
		r.Inject(func(q storetest.Request) storetest.Fault { return when(q.Op == op, storetest.Deny) })
		if err := r.store.Check(t.Context()); !refused(err) {
			t.Errorf("%s denied: got %v, want a refusal", op, err)
		}
	}
	r.Down()
	if err := r.store.Check(t.Context()); err == nil || refused(err) {
		t.Errorf("server down: got %v, want a transient error", err)
	}
	t.Logf("%d missing permissions and an outage reported", len(ops))
}

// TestE2EAdvice tries each mistake with and without a region: with one, the first request
// is a HEAD, whose response has no body to name the error.
func TestE2EAdvice(t *testing.T) {
	r := newFixture(t, 100)
	for want, mistake := range map[string]func(*objectstore.Config){
		"access key":        func(c *objectstore.Config) { c.AccessKey = "wrong" },
		"secret key":        func(c *objectstore.Config) { c.SecretKey += "-wrong" },
		"create the bucket": func(c *objectstore.Config) { c.URL = strings.Replace(c.URL, "/bucket/", "/missing/", 1) },
		"region":            func(c *objectstore.Config) { c.Region = "eu-west-1" },
	} {
		for _, region := range []string{"", "us-east-1"} {
			cfg := r.cfg
			cfg.Region = region
			mistake(&cfg)
			s := open(t, cfg)
			_, err := s.Open(t.Context(), r.upload.Key)
			for call, err := range map[string]error{"Open": err, "Check": s.Check(t.Context()), "Put": firstFailure(t, s, r.upload)} {
				refusal, is := errors.AsType[*objectstore.RefusedError](err)
				if !is || !strings.Contains(refusal.Advice, want) || strings.Contains(err.Error(), r.SecretKey) {
					t.Errorf("%s with region %q: got %v, want advice with %q", call, region, err, want)
				} else if call == "Put" && region != "" {
					t.Logf("%s: %s", refusal.Code, refusal.Advice)
				}
			}
		}
	}
}
