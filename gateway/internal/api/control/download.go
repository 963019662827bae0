package control

import (
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"strconv"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/record"
	"github.com/sluicemedia/sluice/recording"
)

func serveFile(w http.ResponseWriter, r *api.Request, found record.Found) error {
	return servePart(w, r, found.Source.File)
}

func serveThumbnail(w http.ResponseWriter, r *api.Request, found record.Found) error {
	return servePart(w, r, found.Source.Thumbnail)
}

// whileAllowed ends a download when its token is revoked. A download by a link outlasts the link, so
// it ends when the recording is deleted. Others continue then, because they may be saving the last copy.
func (h *Recordings) whileAllowed(serve recordingHandler) recordingHandler {
	return func(w http.ResponseWriter, r *api.Request, found record.Found) error {
		files, query, id, part := h.Access.Files, r.URL.Query(), r.Param("recording"), signedPart(r)
		isAllowed := func() bool {
			switch {
			case !r.Signed:
				caller, err := h.Access.CheckAgain(r.Caller)
				return err == nil && allowsRoomOrAll(caller, found.Room, auth.Record)
			case files.IsOfLink(query, id, part):
				return !h.Service.IsDeleted(r.Context(), found)
			default:
				return !files.IsTokenRevoked(query, id, part)
			}
		}
		return serve(httpx.WhileAllowed(w, isAllowed), r, found)
	}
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
	return sendFile(w, r, f, err)
}

// sendFile responds with a file that was just opened, or with the error of that.
func sendFile(w http.ResponseWriter, r *api.Request, f *recording.File, err error) error {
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
	if err = api.ServeContent(httpx.Stream(w), r, f.Ended, cancelableFile{f, r.Context().Err}); err != nil {
		h.Del("Content-Disposition")
	}
	return err
}

// cancelableFile ends an evicted download whose client keeps reading, and so extends its write deadline.
type cancelableFile struct {
	io.ReadSeeker
	canceled func() error
}

func (f cancelableFile) Read(b []byte) (int, error) {
	if err := f.canceled(); err != nil {
		return 0, err
	}
	return f.ReadSeeker.Read(b)
}
