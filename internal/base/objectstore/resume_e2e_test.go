//go:build e2e

package objectstore_test

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
)

// childJob is what the child process of TestE2EKilledMidUpload uploads.
type childJob struct {
	Config    objectstore.Config
	Key, File string
}

// TestE2EKilledMidUpload runs itself as a child process, which uploads until it gets
// SIGKILL during the third of four parts.
func TestE2EKilledMidUpload(t *testing.T) {
	const variable = "SLUICE_TEST_UPLOAD"
	if text := os.Getenv(variable); text != "" {
		var job childJob
		must(t, json.Unmarshal([]byte(text), &job))
		t.Fatal(firstFailure(t, open(t, job.Config), objectstore.Upload{Key: job.Key, File: job.File}))
	}
	r := newFixture(t, 2*partSize+twoParts)
	job, err := json.Marshal(childJob{r.cfg, r.upload.Key, r.upload.File})
	must(t, err)
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env, child.Stdout, child.Stderr = append(os.Environ(), variable+"="+string(job)), t.Output(), t.Output()
	started := make(chan struct{})
	r.Inject(func(q storetest.Request) storetest.Fault {
		if q.Part != 3 {
			return storetest.Pass
		}
		<-started
		if err := child.Process.Kill(); err != nil {
			t.Error(err)
		}
		return storetest.Stall
	})
	must(t, child.Start())
	close(started)
	if err := child.Wait(); child.ProcessState.Exited() {
		t.Fatalf("the child was not killed: %v", err)
	}
	r.wantUploads(1)
	r.wantCount(storetest.UploadPart, 3)

	r.Inject(nil)
	r.put()
	r.wantCount(storetest.CreateUpload, 1)
	r.wantCount(storetest.UploadPart, 5)
	t.Logf("R9: kill -9 in part 3 of 4: the next process sent %d parts, SHA-256 equal, no orphan uploads", r.Count(storetest.UploadPart)-3)
}

// TestE2ERestart checks that an upload that cannot be resumed starts again and leaves no orphan.
func TestE2ERestart(t *testing.T) {
	for name, change := range map[string]func(*fixture){
		"note truncated":    func(r *fixture) { must(r.t, os.Truncate(r.upload.File+objectstore.NoteSuffix, 20)) },
		"file replaced":     func(r *fixture) { r.fill(twoParts + 1) },
		"file now one part": func(r *fixture) { r.fill(1000) },
		"upload aborted":    func(r *fixture) { r.sweep(r.store, anyAge, 1) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newFixture(t, twoParts)
			r.interrupt(2)
			r.wantUploads(1)
			change(r)
			r.put()
			t.Logf("%s: %d failed attempts, SHA-256 equal, no orphan uploads", name, len(r.failures))
		})
	}
}

// TestE2EFileCorrupted changes the file's content but neither its size nor its time.
func TestE2EFileCorrupted(t *testing.T) {
	r := newFixture(t, twoParts)
	r.interrupt(2)
	info, err := os.Stat(r.upload.File)
	must(t, err)
	r.fill(twoParts)
	must(t, os.Chtimes(r.upload.File, time.Time{}, info.ModTime()))
	r.upload.Trouble = func(err error, _ time.Duration) { t.Fatalf("retried after %v", err) }
	_, err = r.store.Put(t.Context(), r.upload)
	if !errors.Is(err, objectstore.ErrChanged) || len(r.Objects()) != 0 {
		t.Errorf("got %v and objects %q, want ErrChanged and none", err, r.Objects())
	}
	t.Log(err)
}

// TestE2EPutIsIdempotent also covers the sizes at which the kind of upload changes.
func TestE2EPutIsIdempotent(t *testing.T) {
	r := newFixture(t, 0)
	sizes := []int{0, 1, partSize, partSize + 1}
	for _, size := range sizes {
		r.fill(size)
		if first, second := r.put(), r.put(); first != second || first.Proof != "sha256" {
			t.Errorf("%d bytes: got %+v, then %+v", size, first, second)
		}
	}
	r.wantCount(storetest.PutObject, 3)
	r.wantCount(storetest.UploadPart, 2)
	t.Logf("files of %v bytes: put twice, sent once", sizes)
}

// An upload must finish even on a full disk, because it frees space.
func TestE2ENoteUnwritable(t *testing.T) {
	r := newFixture(t, twoParts)
	obstacle := r.upload.File + objectstore.NoteSuffix
	must(t, os.MkdirAll(obstacle+"/full", 0o700))
	r.once(storetest.UploadPart, 2, storetest.Fail)
	o, err := r.store.Put(t.Context(), r.upload)
	must(t, err)
	must(t, os.RemoveAll(obstacle))
	r.verify(o)
	r.wantCount(storetest.UploadPart, 3)
	t.Logf("without a note: %d requests for 2 parts, of which one failed", r.Count(storetest.UploadPart))
}

// The server completed the upload, but Put ended before it learned of that. The next
// Put finds the object.
func TestE2EStoppedAfterComplete(t *testing.T) {
	r := newFixture(t, twoParts)
	r.once(storetest.CompleteUpload, 1, storetest.LoseResponse)
	if err := firstFailure(t, open(t, r.cfg), r.upload); refused(err) {
		t.Fatal(err)
	}
	r.put()
	r.wantCount(storetest.UploadPart, 2)
	r.wantCount(storetest.CompleteUpload, 1)
	t.Logf("R9: stopped after Complete: %d parts resent", r.Count(storetest.UploadPart)-2)
}

// TestE2ECompleteRejected checks that an upload that the server will never complete is replaced.
func TestE2ECompleteRejected(t *testing.T) {
	r := newFixture(t, twoParts)
	r.once(storetest.CompleteUpload, 1, storetest.NotImplemented)
	r.put()
	r.wantCount(storetest.CreateUpload, 2)
	t.Logf("%d uploads created, %d aborted", r.Count(storetest.CreateUpload), r.Count(storetest.AbortUpload))
}
