package hls

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/inflight"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

// These are a wire format.
const (
	pathFetch        = "/node/hls/file"
	headerGeneration = "Sluice-Generation"
	headerRevision   = "Sluice-Revision"
	headerProblem    = "Sluice-Problem" // the type of a problem, whose detail is the body
)

// maxBody limits a response of another node, in bytes.
const maxBody = 256 << 20

// source is where a node gets a response that it does not have. The values are the
// distance from the packager, and a wire format.
type source uint8

const (
	fromPackager source = iota
	fromOwner
	fromRegion // the node that fetches the room for this region
)

var sourceNames = [...]string{"packager", "owner", "region"}

// sourceOf returns where to fetch a request, and the ID of that node.
func (s *Service) sourceOf(r Request, furthest source) (source, string, error) {
	owner, remote := s.node.RemoteOwner(r.room)
	switch {
	case !remote && s.node.Owns(r.room):
		return fromPackager, s.node.ID, nil
	case furthest == fromPackager:
		return 0, "", noderpc.ErrNotOwner
	case !remote:
		return 0, "", r.ended()
	}
	if region := s.node.Region; furthest == fromRegion && region != "" && region != s.node.RegionOf(owner) {
		if head := regionHead(s.node.Registry.Members(), region, r.room); head != "" && head != s.node.ID {
			return fromRegion, head, nil
		}
	}
	return fromOwner, owner, nil
}

// regionHead returns the node that fetches a room for a region, or "" if none is up. With
// rendezvous hashing, a node that joins or leaves changes only its own share of the rooms.
func regionHead(members []cluster.Member, region, room string) (head string) {
	var best [sha256.Size]byte
	for _, m := range members {
		if m.Region != region || m.State != cluster.Up {
			continue
		}
		if score := sha256.Sum256([]byte(m.Node + "/" + room)); bytes.Compare(score[:], best[:]) > 0 {
			head, best = m.Node, score
		}
	}
	return head
}

// isNodeFailure reports whether a fetch failed because of the node that was asked.
func isNodeFailure(err error) bool { return errors.Is(err, noderpc.ErrUnreachable) }

// peerQuery encodes a request for another node, which may use sources up to furthest.
func peerQuery(r Request, furthest source) url.Values {
	query := url.Values{
		"room": {r.room}, "created": {strconv.FormatInt(r.created, 10)},
		"generation": {r.generation}, "file": {r.file}, "source": {strconv.Itoa(int(furthest))},
		"revision": {strconv.FormatUint(r.revision, 10)}, "public": {strconv.FormatBool(r.public)},
	}
	for name, value := range map[string]int{"_HLS_msn": r.msn, "_HLS_part": r.part} {
		if value >= 0 {
			query.Set(name, strconv.Itoa(value))
		}
	}
	return query
}

// fetchFrom asks another node.
func (s *Service) fetchFrom(ctx context.Context, peer string, r Request, furthest source) (*Response, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	resp, err := s.rpc.Get(ctx, peer, pathFetch, peerQuery(r, furthest))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.ContentLength < 0 || resp.ContentLength > maxBody {
		return nil, fmt.Errorf("%w: %s sent a length of %d", noderpc.ErrUnreachable, peer, resp.ContentLength)
	}
	body := make([]byte, resp.ContentLength)
	revision, err := strconv.ParseUint(resp.Header.Get(headerRevision), 10, 64)
	if err != nil { // a refusal has none
		revision = r.revision
	}
	response := &Response{Body: body, Generation: resp.Header.Get(headerGeneration), revision: revision}
	ended, release := s.cache.pin(r.room, response)
	defer release()
	defer context.AfterFunc(ended, cancel)() //nolint:contextcheck // ended belongs to the room's account
	if _, err := io.ReadFull(resp.Body, body); err != nil {
		if ended.Err() != nil {
			return nil, errShortOfMemory
		}
		return nil, fmt.Errorf("%w: %w", noderpc.ErrUnreachable, err)
	}
	if name := resp.Header.Get(headerProblem); name != "" {
		if name == "registry-unavailable" {
			s.catchUp(ctx) // so that the client's request is checked again by the current settings
		}
		return nil, &problem.Error{Type: name, Detail: string(body)}
	}
	s.fetchedBytes.Add(uint64(len(body)))
	return response, nil
}

// serveFetch answers fetchFrom. It passes on the problems that are meant for the client.
func (s *Service) serveFetch(w http.ResponseWriter, r *http.Request) error {
	r, release := s.inFlight.Hold(w, r, r.URL.Query().Get("room"))
	defer release()
	var body []byte
	response, err := s.getForPeer(r.Context(), r.URL)
	if err != nil {
		err = cmp.Or(inflight.Err(r.Context()), err)
	}
	switch refusal, ok := errors.AsType[*problem.Error](err); {
	case err == nil:
		w.Header().Set(headerGeneration, response.Generation)
		w.Header().Set(headerRevision, strconv.FormatUint(response.revision, 10))
		body = response.Body
		defer s.Sending(w, r.URL.Query().Get("room"), response)()
	case ok && !errors.Is(err, errStopping) && !errors.Is(err, errTooManyWaiters):
		w.Header().Set(headerProblem, refusal.Type)
		body = []byte(refusal.Detail)
	default:
		return err
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = w.Write(body) // fails only if the other node has given up
	return nil
}

func (s *Service) getForPeer(ctx context.Context, u *url.URL) (*Response, error) {
	query := u.Query()
	created, err := strconv.ParseInt(query.Get("created"), 10, 64)
	if err != nil {
		return nil, fmt.Errorf("hls: fetch for a node: %w", err)
	}
	revision, _ := strconv.ParseUint(query.Get("revision"), 10, 64) // 0 if absent
	public := query.Get("public") == "true"
	room, err := s.Room(ctx, query.Get("room"))
	missed := room.Created.UnixNano() < created || room.Revision < revision && public != s.origin.cfg.IsPublic(room)
	if err == nil && missed && s.catchUp(ctx) {
		room, err = s.Room(ctx, room.Name)
	}
	if err != nil {
		return nil, err
	}
	if revision == 0 {
		revision, public = room.Revision, s.origin.cfg.IsPublic(room)
	}
	room.Revision = revision // the owner judges the view of the client's node
	r := IndexRequest(room, public)
	if generation := query.Get("generation"); generation != "" {
		if r, err = ParseRequest(room, public, generation, query.Get("file"), u.RawQuery); err != nil {
			return nil, err
		}
	}
	if r.created != created { // the other node authorized its client for another room of this name
		return nil, r.ended()
	}
	if response := s.Cached(r); response != nil {
		return response, nil
	}
	if query.Get("source") == strconv.Itoa(int(fromOwner)) {
		return s.get(ctx, r, fromOwner)
	}
	return s.get(ctx, r, fromPackager)
}
