package control

import (
	"context"
	"errors"
	"mime"
	"net/http"
	"strconv"

	"github.com/sluicemedia/sluice/internal/api"
	"github.com/sluicemedia/sluice/internal/httpx"
	"github.com/sluicemedia/sluice/internal/problem"
	"github.com/sluicemedia/sluice/internal/record"
	"github.com/sluicemedia/sluice/recording"
)

func serveFile(w http.ResponseWriter, r *api.Request, found record.Found) error {
	return servePart(w, r, found.Source.File)
}

func serveThumbnail(w http.ResponseWriter, r *api.Request, found record.Found) error {
	return servePart(w, r, found.Source.Thumbnail)
}

// servePart sends a file of the path's part, or a range of it (RFC 9110 section 14).
func servePart(w http.ResponseWriter, r *api.Request, open func(ctx context.Context, id string, part int) (*recording.File, error)) error {
	n := 0 // the route /file has no part
	if part := r.Param("part"); part != "" {
		var err error
		if n, err = strconv.Atoi(part); err != nil || strconv.Itoa(n) != part {
			return recording.ErrNotFound
		}
	}
	f, err := open(r.Context(), r.Param("recording"), n)
	if errors.Is(err, recording.ErrDamaged) {
		return problem.Newf("recording-damaged", "%v. Restore the file from a backup, or delete the recording.", err)
	} else if err != nil {
		return err
	}
	defer f.Close()
	disposition := "inline"
	if r.URL.Query().Has("download") {
		disposition = "attachment"
	}
	h := w.Header()
	h.Set("Content-Type", f.MediaType)
	h.Set("Content-Disposition", mime.FormatMediaType(disposition, map[string]string{"filename": f.Name}))
	h.Set("ETag", `"`+f.Tag+`"`)
	h.Set("Cache-Control", "private, no-cache") // the recording may be deleted
	out := &downloadWriter{ResponseWriter: httpx.Stream(w)}
	if http.ServeContent(out, r.Request, "", f.Ended, f); out.err != nil {
		h.Del("Content-Disposition")
	}
	return out.err
}

// downloadWriter turns the plain-text errors of http.ServeContent into problems.
type downloadWriter struct {
	http.ResponseWriter
	err error
}

func (d *downloadWriter) WriteHeader(status int) {
	switch status {
	case http.StatusRequestedRangeNotSatisfiable:
		d.err = problem.New("range-invalid")
	case http.StatusPreconditionFailed:
		d.err = problem.New("file-differs")
	default:
		d.ResponseWriter.WriteHeader(status)
	}
}

func (d *downloadWriter) Write(b []byte) (int, error) {
	if d.err != nil {
		return 0, d.err
	}
	return d.ResponseWriter.Write(b)
}

// Unwrap supports http.ResponseController.
func (d *downloadWriter) Unwrap() http.ResponseWriter { return d.ResponseWriter }
