package hls

import (
	"context"
	"mime"
	"net/http"
	"strconv"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
)

const (
	// A clip may be longer than shortClip only for a caller with the grant record. The tolerance
	// allows for an age such as 10m, which is rounded to a second.
	shortClip, longClip = 10*time.Minute + time.Second, 6*time.Hour + time.Second

	rangeLayout = "2006-01-02T15:04:05.000Z"
)

var errClipDisplaced = problem.Newf("overloaded", "This download was canceled because another client needed its slot. Retry later.")

// clip sends a part of the past as an MP4 file.
func (h *Past) clip(w http.ResponseWriter, r *api.Request) error {
	p, view, err := h.admit(w, r)
	if err != nil {
		return err
	}
	defer p.meter.close()
	span, err := parseRange(r)
	length := span.To.Sub(span.From)
	switch {
	case err != nil:
		return err
	case span.From.IsZero() || span.To.IsZero():
		return problem.Newf("query-malformed", "A clip needs from and to, such as from=5m&to=now.")
	case length > longClip, length > shortClip && !p.sight.Locked:
		return problem.Newf("query-malformed", "A clip covers at most 10 minutes, or 6 hours with the grant record.")
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	tenant := dvrseries.TenantOf(h.Live.Node.Registry, p.room.Name)
	place := &clipPlace{holder: p.meter.owner.Holder, room: p.room.Name, tenant: tenant, isLong: length > shortClip, cancel: cancel}
	place.isRange = asksForOneRange(r) && hasFixedTimes(r)
	if err := h.clips.await(ctx, place); err != nil {
		return err
	}
	defer h.clips.release(place)

	out := httpx.Stream(w)
	view.AwaitPiece(ctx, span.To)
	p, view, err = h.admit(w, r) // the room may have changed during the wait
	if err != nil {
		return err
	}
	defer p.meter.close()
	p.meter.w, p.meter.onEnd = nil, cancel // a long download must not be evicted for a burst of short requests
	clip, err := view.Clip(ctx, span)
	if ctx.Err() != nil {
		return unlessGone(r, errClipDisplaced)
	} else if err != nil {
		return unlessGone(r, err)
	}
	defer httpx.AbortWrites(ctx, w)()
	out = httpx.WhileAllowed(out, func() bool { return h.stillAllows(w, p, clip) })
	if err := sendClip(&clipWriter{ResponseWriter: countingWriter{out, h.Live, r.Subnet()}, place: place}, p, clip, span.To); err != nil {
		w.Header().Del("Content-Disposition") // the problem is sent if nothing has been
		w.Header().Del("ETag")
		return unlessGone(r, err)
	}
	return nil
}

// stillAllows reports whether the caller of a running download still sees all that it saw, and
// nothing of its clip has been erased.
func (h *Past) stillAllows(w http.ResponseWriter, p pastRequest, clip *dvr.Clip) bool {
	caller, err := h.Access.CheckAgain(p.Caller)
	if err != nil {
		return false
	}
	again := *p.Request
	again.Caller = caller
	current, _, err := h.admit(w, &again)
	if err != nil {
		return false
	}
	defer current.meter.close()
	before, after := p.room.DVR, current.room.DVR
	isErased := !after.Started.Equal(before.Started) || after.Erased.After(before.Erased) && after.Erased.After(clip.From)
	return !isErased && current.sight.Covers(p.sight)
}

// sendClip sends a clip, or the requested bytes of one whose URL keeps its content. to is the requested end.
func sendClip(w *clipWriter, p pastRequest, clip *dvr.Clip, to time.Time) (err error) {
	header, name := w.Header(), p.room.Name+"-"+clip.From.Format("20060102T150405Z")
	if !clip.Rest.IsZero() {
		header.Set("Sluice-Rest", clip.Rest.Format(rangeLayout)+"/"+to.Format(rangeLayout))
		name += "-partial" // a browser's user sees no header
	}
	header.Set("Content-Type", mediaType)
	header.Set("Content-Length", strconv.FormatInt(clip.Size, 10))
	header.Set("Accept-Ranges", "none")
	header.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name + ".mp4"}))
	header.Set("Sluice-Range", clip.From.Format(rangeLayout)+"/"+clip.To.Format(rangeLayout))
	header.Set("Cache-Control", cachePrivatePast)
	if p.isAnonymous() {
		header.Set("Cache-Control", cachePast)
	}
	offset, length := int64(0), clip.Size
	if hasFixedTimes(p.Request) && !clip.Grows {
		header.Set("Accept-Ranges", "bytes")
		header.Set("ETag", clip.ETag())
		offset, length, err = selectBytes(w, p.Request, clip.Size)
		if err != nil {
			return err
		}
	}
	if p.Method == http.MethodHead || length == 0 {
		w.sendHeader()
		return nil
	}
	if err := clip.WriteRange(w, offset, length); err != nil {
		header.Del("Content-Range")
		return err
	}
	return nil
}
