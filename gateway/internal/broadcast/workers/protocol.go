package workers

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/broadcast/encoder"
	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
	"github.com/sluicemedia/sluice/internal/base/name"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/rtc/frameio"
)

// jobPath takes a POST whose body and response are sequences of messages. The owner sends
// msgRequest and then frames. The worker sends msgAccepted and then frames, and msgError
// instead of either. Nodes of different releases share a cluster, so none of this may change.
const jobPath = "/node/transcode"

// Message types.
const (
	msgRequest  = 1 // a wireRequest
	msgAccepted = 2
	msgError    = 3 // a wireError, and the last message
	msgDraining = 4 // the job will end within handoverTime
	msgFrame    = 5
	msgKeyframe = 6
)

const (
	headerSize     = 14 // type, rung, milliseconds (8) and data length (4), big-endian
	maxControlSize = 128 << 10
	maxDetail      = 5 << 10 // room for the end of ffmpeg's stderr
)

type message struct {
	kind   byte
	rung   int
	millis int64
	data   []byte
}

func frameMessage(rung int, millis int64, key bool, data []byte) message {
	if key {
		return message{msgKeyframe, rung, millis, data}
	}
	return message{msgFrame, rung, millis, data}
}

func (m message) isFrame() bool { return m.kind == msgFrame || m.kind == msgKeyframe }

func (m message) appendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint64(append(b, m.kind, byte(m.rung)), uint64(m.millis))
	return append(binary.BigEndian.AppendUint32(b, uint32(len(m.data))), m.data...)
}

// readMessage returns the next message, or io.EOF if r ends before it.
func readMessage(r io.Reader) (message, error) {
	var h [headerSize]byte
	if _, err := io.ReadFull(r, h[:]); err != nil {
		return message{}, err
	}
	m := message{kind: h[0], rung: int(h[1]), millis: int64(binary.BigEndian.Uint64(h[2:]))}
	size, limit := binary.BigEndian.Uint32(h[10:]), uint32(maxControlSize)
	if m.isFrame() {
		limit = frameio.MaxFrameSize
	}
	switch {
	case m.kind < msgRequest || m.kind > msgKeyframe:
		return message{}, fmt.Errorf("%w: message type %d", encoder.ErrInvalid, m.kind)
	case size > limit:
		return message{}, fmt.Errorf("%w: a message of %d bytes exceeds %d", encoder.ErrInvalid, size, limit)
	case m.millis < 0:
		return message{}, fmt.Errorf("%w: frame time %d ms", encoder.ErrInvalid, m.millis)
	}
	m.data = make([]byte, size)
	if _, err := io.ReadFull(r, m.data); errors.Is(err, io.EOF) {
		return message{}, io.ErrUnexpectedEOF
	} else if err != nil {
		return message{}, err
	}
	return m, nil
}

// request asks for a job.
type request struct {
	room, publication string
	spec              encoder.Spec
}

type wireRequest struct {
	Room        string     `json:"room"`
	Publication string     `json:"publication"`
	SourceCodec string     `json:"source_codec"`
	Width       int        `json:"width"`
	Height      int        `json:"height"`
	Config      []byte     `json:"config"`
	FPS         float64    `json:"fps"`
	Codec       string     `json:"codec"`
	Rungs       []wireRung `json:"rungs"`
	KeyInterval int        `json:"key_interval"`
	Start       int64      `json:"start"`
}

type wireRung struct {
	Width   int `json:"width"`
	Height  int `json:"height"`
	Bitrate int `json:"bitrate"`
}

// message encodes a request whose Spec is valid.
func (r request) message() message {
	s := r.spec
	w := wireRequest{
		Room: r.room, Publication: r.publication, SourceCodec: s.Source.Codec, Width: s.Source.Width, Height: s.Source.Height,
		Config: s.Source.Config, FPS: s.FPS, Codec: s.Codec, KeyInterval: s.KeyInterval, Start: s.Start,
	}
	for _, rung := range s.Rungs {
		w.Rungs = append(w.Rungs, wireRung(rung))
	}
	data, _ := json.Marshal(w) // fails only for an FPS that is not finite
	return message{kind: msgRequest, data: data}
}

// readRequest reads and validates the first message of a job.
func readRequest(body io.Reader) (request, error) {
	m, err := readMessage(body)
	if err != nil {
		return request{}, err
	}
	var w wireRequest
	decoder := json.NewDecoder(bytes.NewReader(m.data))
	decoder.DisallowUnknownFields() // a newer owner must not get less than it asked for
	switch err := decoder.Decode(&w); {
	case m.kind != msgRequest:
		return request{}, fmt.Errorf("%w: the first message has type %d", encoder.ErrInvalid, m.kind)
	case err != nil:
		return request{}, fmt.Errorf("%w: %w", encoder.ErrInvalid, err)
	case !name.Valid(w.Room) || !name.Valid(w.Publication):
		return request{}, fmt.Errorf("%w: the name of the room or the publication", encoder.ErrInvalid)
	}
	r := request{w.Room, w.Publication, encoder.Spec{
		Source: frames.Track{Kind: "video", Codec: w.SourceCodec, Width: w.Width, Height: w.Height, Config: w.Config},
		FPS:    w.FPS, Codec: w.Codec, KeyInterval: w.KeyInterval, Start: w.Start,
	}}
	for _, rung := range w.Rungs {
		r.spec.Rungs = append(r.spec.Rungs, encoder.Rung(rung))
	}
	return r, r.spec.Validate()
}

// errDraining refuses or ends a job on a node that is draining or stopping.
var errDraining = fmt.Errorf("%w: the node is draining", ErrNoCapacity)

// reasonOther is the reason of an error that reasons does not list.
const reasonOther = "error"

// reasons names the errors that keep their identity between nodes, the specific ones
// first. The names are also label values.
var reasons = []struct {
	name string
	err  error
}{
	{"draining", errDraining},
	{"disabled", errNoJobs},
	{"no_capacity", ErrNoCapacity},
	{"no_ffmpeg", ffmpeg.ErrMissing},
	{"no_encoder", encoder.ErrNoEncoder},
	{"encoder_failed", encoder.ErrEncoderFailed},
	{"no_decoder", encoder.ErrNoDecoder},
	{"too_large", encoder.ErrTooLarge},
	{"invalid", encoder.ErrInvalid},
}

func reasonOf(err error) string {
	for _, r := range reasons {
		if errors.Is(err, r.err) {
			return r.name
		}
	}
	return reasonOther
}

// wireError is an error on another node.
type wireError struct {
	Reason      string `json:"reason"`
	Detail      string `json:"detail"`
	CanDisplace bool   `json:"can_displace,omitempty"` // see errCanDisplace
}

func (e *wireError) Error() string { return e.Detail }

func (e *wireError) Unwrap() error {
	if e.CanDisplace {
		return errCanDisplace
	}
	for _, r := range reasons {
		if r.name == e.Reason {
			return r.err
		}
	}
	return nil
}

func errorMessage(err error) message {
	data, _ := json.Marshal(wireError{reasonOf(err), truncate(err.Error()), errors.Is(err, errCanDisplace)}) // strings always encode
	return message{kind: msgError, data: data}
}

// asError returns the error that m carries, or an error that says it was not expected.
func (m message) asError() error {
	var e wireError
	if m.kind != msgError || json.Unmarshal(m.data, &e) != nil {
		return fmt.Errorf("unexpected message of type %d", m.kind)
	}
	e.Detail = truncate(e.Detail)
	return &e
}

func truncate(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxDetail)], "") }
