//go:build e2e

package objectstore_test

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
)

// Without s3:ListBucket, Amazon returns 403 instead of 404 for a key that does not exist.
func TestE2ECheckNeedsNotFound(t *testing.T) {
	r := newFixture(t, 100)
	var exists atomic.Bool
	r.Inject(func(q storetest.Request) storetest.Fault {
		if q.Op == storetest.PutObject || q.Op == storetest.DeleteObject {
			exists.Store(q.Op == storetest.PutObject)
		}
		return when(!exists.Load() && (q.Op == storetest.HeadObject || q.Op == storetest.GetObject), storetest.Deny)
	})
	if err := firstFailure(t, r.store, r.upload); !refused(err) {
		t.Fatalf("Put: got %v, want a refusal", err)
	}
	if err := r.store.Check(t.Context()); !refused(err) || !strings.Contains(err.Error(), "s3:ListBucket") {
		t.Errorf("Check: got %v, want a refusal that names s3:ListBucket", err)
	}
}

func TestE2ECheckPassesWhereUploadsSucceed(t *testing.T) {
	t.Parallel()
	const region = "eu-west-1"
	server := storetest.StartInRegion(t, region)
	isPut := func(q storetest.Request, withChecksum bool) bool {
		return q.Op == storetest.PutObject && (q.Header.Get("X-Amz-Checksum-Sha256") != "") == withChecksum
	}
	for name, policy := range map[string]func(storetest.Request) storetest.Fault{
		"checksums are required": func(q storetest.Request) storetest.Fault { return when(isPut(q, false), storetest.Deny) },
		"checksums are unknown":  func(q storetest.Request) storetest.Fault { return when(isPut(q, true), storetest.NotImplemented) },
		"the location is denied": func(q storetest.Request) storetest.Fault {
			if q.Op == storetest.Other {
				return storetest.Deny
			}
			return when(!strings.Contains(q.Header.Get("Authorization"), region), storetest.WrongRegion)
		},
	} {
		server.Inject(policy)
		cfg := fastConfig(server.URL)
		cfg.AccessKey, cfg.SecretKey = server.AccessKey, server.SecretKey
		if err := open(t, cfg).Check(t.Context()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if left := server.Objects(); len(left) != 0 {
			t.Errorf("%s: Check left %q", name, left)
		}
	}
}
