package session

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"mime"
	"net/http"
	"net/netip"
	"os"
	"time"

	"github.com/sluicemedia/sluice/internal/base/jsonbody"
	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/negotiate"
)

const (
	typeSDP      = "application/sdp"
	typeFragment = "application/trickle-ice-sdpfrag"
	typeJSON     = "application/json"

	// bodyTimeout is the time allowed for reading a whole request body.
	bodyTimeout = 5 * time.Second
	// deleteTimeout limits how long DELETE waits for the session to release its
	// resources.
	deleteTimeout = 500 * time.Millisecond
)

// ReadOffer reads the SDP body of a POST request, with limits on size and time. It
// returns ErrMediaType, ErrTooLarge, ErrTimeout, or an *OfferError if the body is
// truncated.
func ReadOffer(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	if !hasMediaType(r, typeSDP) {
		w.Header().Set("Accept-Post", typeSDP)
		return nil, ErrMediaType
	}
	return readBody(w, r, negotiate.ProblemMalformed)
}

// ReadNoOffer is like ReadOffer, but also accepts an empty body without a media type.
// It is for endpoints at which the offer is optional.
func ReadNoOffer(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	if r.Header.Get("Content-Type") != "" {
		return ReadOffer(w, r)
	}
	body, err := readBody(w, r, negotiate.ProblemMalformed)
	if err == nil && len(body) > 0 {
		w.Header().Set("Accept-Post", typeSDP)
		return nil, ErrMediaType
	}
	return body, err
}

// ReadJSON reads a request body that is JSON or empty, and returns it as UTF-8. It
// returns ErrMediaType, ErrTooLarge, ErrTimeout, or an *OfferError if the body is
// truncated or badly encoded.
func ReadJSON(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	body, err := readBody(w, r, ProblemJSON)
	if err != nil || len(body) == 0 {
		return body, err
	}
	if !hasMediaType(r, typeJSON) && (!hasMediaType(r, jsonbody.FormType) || !jsonbody.LooksLikeJSON(body)) {
		w.Header().Set("Accept-Post", typeJSON)
		return nil, ErrMediaType
	}
	body, err = jsonbody.Normalize(body)
	if malformed, ok := errors.AsType[*jsonbody.Error](err); ok {
		return nil, &negotiate.OfferError{Problem: ProblemJSON, Detail: malformed.Detail}
	}
	return body, err
}

// hasMediaType reports whether the request's Content-Type is want, ignoring case and
// parameters (RFC 9110 section 8.3.1). A missing header does not match.
func hasMediaType(r *http.Request, want string) bool {
	got, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
	return got == want && (err == nil || errors.Is(err, mime.ErrInvalidMediaParameter))
}

// readBody reads at most negotiate.MaxBody bytes within bodyTimeout, chunked or not.
func readBody(w http.ResponseWriter, r *http.Request, problem string) ([]byte, error) {
	if r.ContentLength > negotiate.MaxBody {
		return nil, ErrTooLarge // before reading, so that no 100 Continue is sent
	}
	control := http.NewResponseController(w)
	// If the writer does not support deadlines (in a test, or behind a wrapper), the
	// server's own timeout applies.
	_ = control.SetReadDeadline(time.Now().Add(bodyTimeout))
	var buf bytes.Buffer
	if r.ContentLength > 0 {
		// Reserve space for the body, whose length was checked above, and for the read
		// that returns EOF.
		buf.Grow(int(r.ContentLength) + bytes.MinRead)
	}
	_, err := buf.ReadFrom(http.MaxBytesReader(w, r.Body, negotiate.MaxBody))
	body := buf.Bytes()
	var tooLarge *http.MaxBytesError
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		// Keep the deadline, or the server would wait for the rest of the body before
		// closing the connection.
		w.Header().Set("Connection", "close")
		return nil, ErrTimeout
	case errors.As(err, &tooLarge):
		return nil, ErrTooLarge
	case err != nil:
		return nil, refuse(problem, "the body was truncated after %d bytes", len(body))
	}
	_ = control.SetReadDeadline(time.Time{}) // as above
	return body, nil
}

// WriteCreated responds to a POST with 201, Location, ETag and the SDP answer. For a
// session from ProposeViewer, the body is the gateway's offer.
func (t *Table) WriteCreated(w http.ResponseWriter, s *Session) error {
	h := w.Header()
	h.Set("Location", t.SessionURL(s.ID()))
	h.Set("ETag", s.ETag())
	return writeICE(w, http.StatusCreated, typeSDP, s.Answer())
}

// writeICE writes a body that holds ICE credentials.
func writeICE(w http.ResponseWriter, status int, mediaType string, body []byte) error {
	h := w.Header()
	h.Set("Content-Type", mediaType)
	h.Set("Cache-Control", "private, no-store")
	w.WriteHeader(status)
	if _, err := w.Write(body); err != nil {
		return fmt.Errorf("session: write response: %w", err)
	}
	return nil
}

// Patch handles trickle ICE and ICE restarts (RFC 9725 section 4.3). It responds with
// 204 to a trickle, and with 200, the gateway's new credentials and a new ETag to a
// restart. In a session from ProposeViewer, the first PATCH must carry the answer and
// gets 204; a fragment before that fails with ErrUnanswered. Any other SDP from a viewer fails
// with ErrAnswered.
//
// The errors, in the order checked, are ErrNotFound, ErrRateLimited (with Retry-After
// set), ErrMediaType, ErrTooLarge, ErrTimeout, ErrPreconditionRequired, ErrPrecondition
// and *OfferError. After an error, the ICE session is unchanged.
func (t *Table) Patch(w http.ResponseWriter, r *http.Request, id string) error {
	s, err := t.Find(id)
	if err != nil {
		return err
	}
	if _, ok := s.transport.(external); ok {
		return ErrNotFound
	}
	if p, ok := s.transport.(*proposal); ok {
		if handled, err := p.patch(w, r); handled {
			return err
		}
	}
	return s.patches.serve(w, r, s)
}

// Delete ends a session (RFC 9725 section 4.2). It ignores If-Match. Deleting a
// recently ended session succeeds, because clients close DTLS before they send DELETE.
func (t *Table) Delete(w http.ResponseWriter, r *http.Request, id string) error {
	s, err := t.Find(id)
	switch {
	case err == nil:
		s.Close(diagnosis.CauseDeleted)
	case !t.Ended(id):
		return err
	default:
		s = t.findEnding(id)
	}
	if s != nil {
		s.await(r.Context(), t.deleteTimeout)
	}
	w.WriteHeader(http.StatusOK)
	return nil
}

// await waits up to limit for the session to release its resources, so that the client
// can publish again immediately after DELETE.
func (s *Session) await(ctx context.Context, limit time.Duration) {
	timeout := time.NewTimer(limit)
	defer timeout.Stop()
	select {
	case <-s.done:
	case <-timeout.C:
	case <-ctx.Done():
	}
}

// RemoteAddr returns the client address of a request, or the zero Addr if it is
// unknown.
func RemoteAddr(r *http.Request) netip.Addr {
	from, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil {
		return netip.Addr{}
	}
	return from.Addr().Unmap()
}
