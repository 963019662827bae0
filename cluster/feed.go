package cluster

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// Non-voters replicate the state through a feed from a voter: a snapshot if they need
// one, then every entry that the voter has applied. This adds no load to the leader,
// and a feed can resume at any entry and from any node.
//
// A feed is a sequence of frames: kind, length (uvarint), payload.
const (
	frameState   byte = 's' // a chunk of a state file
	frameEntry   byte = 'e' // the index of an entry, then the entry as encoded in the log
	frameApplied byte = 'a' // the index up to which the feed is complete, then the leader's voter ID
)

const (
	feedPath       = registryPath + "feed"
	maxFrame       = maxCommand + 64<<10
	stateChunkSize = 64 << 10
	feedBatch      = 512
	feedKeepalive  = 200 * time.Millisecond // between frames on an idle feed
)

func writeFrame(w io.Writer, kind byte, payload []byte) error {
	head := binary.AppendUvarint([]byte{kind}, uint64(len(payload)))
	_, err := w.Write(head)
	if err == nil {
		_, err = w.Write(payload)
	}
	return err
}

// readFrame reads one frame. It returns ErrInvalid if the payload is longer than
// maxFrame.
func readFrame(r *bufio.Reader) (kind byte, payload []byte, err error) {
	if kind, err = r.ReadByte(); err != nil {
		return 0, nil, err
	}
	size, err := binary.ReadUvarint(r)
	if err != nil {
		return 0, nil, err
	}
	if size > maxFrame {
		return 0, nil, fmt.Errorf("%w: a frame of %d bytes", ErrInvalid, size)
	}
	payload = make([]byte, size)
	_, err = io.ReadFull(r, payload)
	return kind, payload, err
}

// serveFeed streams the entries that this node applies until the client disconnects.
func (n *Node) serveFeed(w http.ResponseWriter, r *http.Request) {
	after, err := strconv.ParseUint(r.URL.Query().Get("after"), 10, 64)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	if n.lacksRequired(r.URL.Query()) {
		http.Error(w, "this node lacks the follower's last command", http.StatusConflict)
		return
	}
	if !n.addPending() {
		http.Error(w, "the registry is closed", http.StatusServiceUnavailable)
		return
	}
	defer n.pending.Done()
	if err := n.feed.stream(w, r, after); err != nil && r.Context().Err() == nil && n.ctx.Err() == nil {
		n.log.Debug("feed ended", "err", err)
	}
}

// feedServer sends this node's feed to other nodes.
type feedServer struct {
	store         *logStore
	machine       *machine
	disk          *diskWatchdog
	lead          *leaderTracker
	raftHasLeader func() bool
	commitIndex   func() uint64
	isFromOldPeer func(*http.Request) bool
	closing       <-chan struct{} // closed when the node shuts down
}

func (s *feedServer) stream(w http.ResponseWriter, r *http.Request, after uint64) error {
	out := bufio.NewWriterSize(w, stateChunkSize)
	flusher := http.NewResponseController(w)
	keepalive := time.NewTicker(feedKeepalive)
	defer keepalive.Stop()
	for {
		if err := s.disk.err(); err != nil {
			return err // a follower would stall along with this node
		}
		moved := s.machine.progress.wait()
		// The state may be ahead of the log if this node followed a feed itself. Log
		// entries after the commit index may never be committed.
		if applied := min(s.machine.applied.Load(), s.commitIndex()); applied > after {
			if s.isFromOldPeer(r) { // the feed may have begun before the first new command
				return ErrUpgrade
			}
			next, err := s.sendEntries(out, after, applied)
			if errors.Is(err, raft.ErrLogNotFound) {
				next, err = s.sendState(out)
			}
			if err != nil {
				return err
			}
			after = next
		}
		// Name only a leader that raft confirms. Nodes without a quorum follow each other's
		// feeds, and would otherwise keep repeating one that is gone.
		var leader string
		if s.raftHasLeader() {
			leader, _ = s.lead.get()
		}
		if err := writeFrame(out, frameApplied, append(indexKey(after), leader...)); err != nil {
			return err
		}
		if err := errors.Join(out.Flush(), flusher.Flush()); err != nil {
			return err
		}
		if min(s.machine.applied.Load(), s.commitIndex()) > after {
			continue
		}
		select {
		case <-moved:
		case <-keepalive.C:
		case <-r.Context().Done():
			return nil
		case <-s.closing:
			return nil
		}
	}
}

// sendEntries sends up to feedBatch entries with indexes in (after, applied]. It
// returns the last index that it covered.
func (s *feedServer) sendEntries(w io.Writer, after, applied uint64) (uint64, error) {
	for range feedBatch {
		if after == applied {
			break
		}
		var l raft.Log
		if err := s.store.GetLog(after+1, &l); err != nil {
			return after, err
		}
		after++
		if l.Type != raft.LogCommand && l.Type != raft.LogConfiguration {
			continue
		}
		if err := writeFrame(w, frameEntry, append(indexKey(l.Index), encodeEntry(&l)...)); err != nil {
			return after, err
		}
	}
	return after, nil
}

// sendState sends the whole state and returns its applied index.
func (s *feedServer) sendState(w io.Writer) (applied uint64, err error) {
	err = s.machine.view(func(tx *bbolt.Tx) error {
		applied = getUint(tx, appliedKey)
		_, err := tx.WriteTo(stateWriter{w})
		return err
	})
	return applied, err
}

// stateWriter splits a state file into frames.
type stateWriter struct{ w io.Writer }

func (s stateWriter) Write(b []byte) (int, error) {
	for sent := 0; sent < len(b); sent += stateChunkSize {
		if err := writeFrame(s.w, frameState, b[sent:min(len(b), sent+stateChunkSize)]); err != nil {
			return sent, err
		}
	}
	return len(b), nil
}

// stateReader reassembles a state file from frames. It returns io.EOF at the first
// frame of another kind, and saves that frame in next and last.
type stateReader struct {
	r    *bufio.Reader
	rest []byte
	next byte // kind of the frame that ended the state
	last []byte
}

func (s *stateReader) Read(b []byte) (int, error) {
	for len(s.rest) == 0 {
		if s.next != 0 {
			return 0, io.EOF
		}
		kind, payload, err := readFrame(s.r)
		if err != nil {
			return 0, errors.Join(io.ErrUnexpectedEOF, err)
		}
		if kind != frameState {
			s.next, s.last = kind, payload
			return 0, io.EOF
		}
		s.rest = payload
	}
	size := copy(b, s.rest)
	s.rest = s.rest[size:]
	return size, nil
}

// Close implements io.Closer, which machine.Restore requires.
func (s *stateReader) Close() error { return nil }

// feedEntry decodes the payload of a frameEntry.
func feedEntry(payload []byte) (*raft.Log, error) {
	if len(payload) < 8 {
		return nil, fmt.Errorf("%w: an entry of %d bytes", ErrInvalid, len(payload))
	}
	l, err := decodeEntry(binary.BigEndian.Uint64(payload), payload[8:])
	if err == nil && (l.Index == 0 || l.Index == math.MaxUint64) {
		err = ErrInvalid
	}
	return &l, err
}
