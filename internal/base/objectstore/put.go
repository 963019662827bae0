package objectstore

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/sluicemedia/sluice/internal/base/osfile"
	"github.com/sluicemedia/sluice/internal/base/retry"
)

// Upload describes a file to upload.
type Upload struct {
	Key  string // see [Key]
	File string
	Type string // media type; the default is application/octet-stream
	// Trouble, if not nil, is called after each failed attempt with the delay until the
	// next one. The error is a *[RefusedError] if an operator has to intervene.
	Trouble func(err error, next time.Duration)
}

// Object describes an uploaded file.
type Object struct {
	Key    string
	URL    string // s3://bucket/key
	Size   int64
	SHA256 string // of the file, in hexadecimal; also stored in the object's metadata as sha256
	ETag   string
	// Proof is how the object was verified, in addition to its size: "sha256" or "md5"
	// if the server's checksum or ETag matched, or "parts" if the object was read back
	// and hashed.
	Proof string
}

// ErrBusy is returned for a key that is already being uploaded.
var ErrBusy = errors.New("the object is already being uploaded")

// ErrChanged is returned when a file's content changes during an upload although its
// size and modification time do not. The disk may be failing.
var ErrChanged = errors.New("the content of the file changed during the upload")

// fileError is an error in the local file, which retries cannot fix.
type fileError struct{ error }

func (e fileError) Unwrap() error { return e.error }

// Put uploads a file and verifies the object. It retries until it succeeds, ctx is
// done, or the file itself causes an error. The next Put of the same file, in any
// process, resumes an interrupted upload and detects a completed one.
func (s *Store) Put(ctx context.Context, u Upload) (Object, error) {
	if !s.claim(u.Key) {
		return Object{}, ErrBusy
	}
	defer s.release(u.Key)
	j := &job{Store: s, Upload: u}
	for failures := 1; ; failures++ {
		j.progressed = false
		hadFallback := j.fallback
		o, err := j.attempt(ctx)
		if j.fallback && !hadFallback { // no failure yet; a caller may give up at the first
			o, err = j.attempt(ctx)
		}
		if _, isLocal := errors.AsType[fileError](err); err == nil || ctx.Err() != nil || isLocal {
			return o, wrap(err, u)
		}
		if j.progressed {
			failures = 1
		}
		wait := s.cfg.backoff(failures, err)
		if u.Trouble != nil {
			u.Trouble(wrap(err, u), wait)
		}
		if err := retry.Sleep(ctx, wait); err != nil {
			return Object{}, wrap(err, u)
		}
	}
}

func wrap(err error, u Upload) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("upload %s: %w", u.Key, err)
}

func (s *Store) claim(key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, taken := s.active[key]
	s.active[key] = struct{}{}
	return !taken
}

func (s *Store) release(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.active, key)
}

// Forget abandons an interrupted upload: it deletes the uploaded parts and the note,
// but not the file or a completed object. It returns ErrBusy if a Put of the key is
// running.
func (s *Store) Forget(ctx context.Context, key, file string) error {
	if !s.claim(key) {
		return ErrBusy
	}
	defer s.release(key)
	if err := s.abort(ctx, key); err != nil {
		return fmt.Errorf("abort the upload of %s: %w", key, err)
	}
	return removeNote(file)
}

// job is the state of one call to Put.
type job struct {
	*Store
	Upload
	note       *note
	etags      map[int]string // of parts that the server confirmed to this process
	progressed bool           // the current attempt uploaded a part
	versionID  string         // that the server gave the object of putSingle

	fallback bool // a request with checksum headers was rejected
	stale    bool // an upload of an earlier version of the file has yet to be aborted
}

// attempt makes one attempt to upload the file.
func (j *job) attempt(ctx context.Context) (Object, error) {
	f, err := osfile.Open(j.File)
	if err != nil {
		return Object{}, fileError{err}
	}
	defer func() { _ = f.Close() }() // it was only read
	if err := j.loadNote(ctx, f); err != nil {
		return Object{}, fileError{err}
	}
	if j.stale {
		if err := j.abortEarlier(ctx); err != nil {
			return Object{}, err
		}
	}
	send := j.putMultipart
	if j.note.count() == 1 {
		send = j.putSingle
	}
	o, err := send(ctx, f)
	if err != nil {
		return Object{}, err
	}
	if j.fallback {
		j.bare.Store(true)
	}
	if err := removeNote(j.File); err != nil {
		j.cfg.Log.Warn("upload note not removed", "file", j.File, "err", err)
	}
	return o, nil
}

// loadNote reads the file's note, or creates a new one if it is missing or out of date.
func (j *job) loadNote(ctx context.Context, f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if j.note == nil {
		if n, err := readNote(j.File); err == nil { // otherwise there is nothing to resume
			j.note = n
		}
	}
	target := j.loc.endpoint.Host + " " + j.URL(j.Key)
	if j.note != nil && j.note.Target == target && j.note.matches(info) {
		return nil
	}
	v, err := hashFile(ctx, f)
	if err != nil {
		return err
	}
	j.stale = j.stale || j.note != nil && j.note.Upload != ""
	j.note, j.etags = &note{Version: noteVersion, Target: target, fileSums: *v}, map[int]string{}
	j.save()
	return nil
}

// save writes the note and only logs a failure. The upload must proceed on a full disk,
// because it frees space.
func (j *job) save() {
	if j.note.count() == 1 {
		return // nothing to continue
	}
	if err := j.note.write(j.File); err != nil {
		j.cfg.Log.Warn("upload note not written", "file", j.File, "err", err)
	}
}

func (j *job) object(etag, proof string) Object {
	return Object{
		Key: j.Key, URL: j.URL(j.Key), Size: j.note.Size, SHA256: hex.EncodeToString(j.note.SHA256), ETag: etag, Proof: proof,
	}
}
