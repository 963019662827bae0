//go:build e2e

package objectstore_test

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
)

func TestE2EEveryThirdPartFails(t *testing.T) {
	r := newFixture(t, 3*partSize+twoParts)
	r.Inject(func(q storetest.Request) storetest.Fault {
		return when(q.Op == storetest.UploadPart && q.N%3 == 0, storetest.Fail)
	})
	r.put()
	r.wantCount(storetest.UploadPart, 7)
	t.Logf("R9: 500 on every third part: %d requests for 5 parts, SHA-256 equal, no orphan uploads", r.Count(storetest.UploadPart))
}

// TestE2EMultipartFaults checks that one fault costs one attempt, and no part that arrived is resent.
func TestE2EMultipartFaults(t *testing.T) {
	for _, c := range []struct {
		name  string
		op    storetest.Op
		fault storetest.Fault
		parts int
	}{
		{"connection cut mid-part", storetest.UploadPart, storetest.CutRequest, 3},
		{"corrupted part", storetest.UploadPart, storetest.Corrupt, 3},
		{"response to a part lost", storetest.UploadPart, storetest.LoseResponse, 2},
		{"response to Create lost", storetest.CreateUpload, storetest.LoseResponse, 2},
		{"response to Complete lost", storetest.CompleteUpload, storetest.LoseResponse, 2},
		{"500 on Complete", storetest.CompleteUpload, storetest.Fail, 2},
		{"403 on Complete", storetest.CompleteUpload, storetest.Deny, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newFixture(t, twoParts)
			r.once(c.op, 1, c.fault)
			if o := r.put(); o.Proof != "sha256" {
				t.Errorf("got proof %q, want sha256", o.Proof)
			}
			if len(r.failures) != 1 || refused(r.failures[0]) != (c.fault == storetest.Deny) {
				t.Errorf("got failures %v, want one, and a refusal only for a 403", r.failures)
			}
			r.wantCount(storetest.UploadPart, c.parts)
			t.Logf("R9: %s: %d requests for 2 parts, SHA-256 equal, no orphan uploads", c.name, r.Count(storetest.UploadPart))
		})
	}
}

func TestE2ESinglePartFaults(t *testing.T) {
	r := newFixture(t, 100_000)
	faults := map[int]storetest.Fault{1: storetest.Fail, 2: storetest.CutRequest, 3: storetest.Corrupt, 4: storetest.LoseResponse}
	r.Inject(func(q storetest.Request) storetest.Fault { return when(q.Op == storetest.PutObject, faults[q.N]) })
	r.put()
	r.wantCount(storetest.PutObject, 4)
	t.Logf("a small file arrived after %d failed attempts", len(r.failures))
}

func TestE2EStalledConnection(t *testing.T) {
	r := newFixture(t, 1000)
	r.cfg.Quiet = 50 * time.Millisecond
	r.Inject(func(storetest.Request) storetest.Fault { return storetest.Stall })
	if err := firstFailure(t, open(t, r.cfg), r.upload); !strings.Contains(err.Error(), "timeout") {
		t.Errorf("got %v, want a timeout", err)
	}
	t.Logf("a silent connection times out with a limit of %v", r.cfg.Quiet)
}

// TestE2EWithoutChecksumHeaders checks that corruption is still detected if the server
// rejects x-amz-checksum-*, and that parts and the object are recognized by their
// ETags.
func TestE2EWithoutChecksumHeaders(t *testing.T) {
	r := newFixture(t, twoParts)
	faults := map[int]storetest.Fault{1: storetest.Corrupt, 2: storetest.LoseResponse}
	r.Inject(func(q storetest.Request) storetest.Fault {
		switch {
		case q.Header.Get("X-Amz-Checksum-Algorithm") != "", q.Header.Get("X-Amz-Checksum-Sha256") != "":
			return storetest.NotImplemented
		case q.Op == storetest.CompleteUpload:
			return storetest.LoseResponse
		}
		return when(q.Op == storetest.UploadPart, faults[q.N])
	})
	o := r.put()
	if o.Proof != "md5" {
		t.Errorf("got proof %q, want md5", o.Proof)
	}
	r.wantCount(storetest.UploadPart, 3)
	t.Logf("proof %s after %d failed attempts", o.Proof, len(r.failures))
}

// TestE2EChecksumsSurviveARefusal checks that an upload rejected for another reason
// does not turn checksum headers off for all others.
func TestE2EChecksumsSurviveARefusal(t *testing.T) {
	r := newFixture(t, 1000)
	r.Inject(func(q storetest.Request) storetest.Fault {
		return when(q.Op == storetest.PutObject && q.Key == "bad", storetest.NotImplemented)
	})
	err := firstFailure(t, r.store, objectstore.Upload{Key: "bad", File: r.upload.File})
	o := r.put()
	if o.Proof != "sha256" {
		t.Errorf("after %v: got proof %q, want sha256", err, o.Proof)
	}
	t.Logf("proof of the next upload: %s", o.Proof)
}

// Cloudflare R2 accepts the start of a multipart upload with checksums, and refuses its parts.
func TestE2ERefusedPartChecksumIsNoFailure(t *testing.T) {
	r := newFixture(t, twoParts)
	r.Inject(func(q storetest.Request) storetest.Fault {
		return when(q.Op == storetest.UploadPart && q.Header.Get("X-Amz-Checksum-Sha256") != "", storetest.NotImplemented)
	})
	r.put()
	if len(r.failures) > 0 {
		t.Errorf("got the failures %v, want none", r.failures)
	}
}
