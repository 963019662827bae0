package cluster

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
)

// kind identifies a command. The values are stored in logs on disk and must never be
// reused.
type kind byte

const (
	createRoom kind = iota + 1
	updateRoom
	deleteRoom
	revoke
	addKey
	removeKey
	joinNode
	setNodeState
	claimRoom
	moveRoom
	releaseRooms
	unrevoke
	removeNode
	putEntry
	deleteEntry
	// Up to version 5, a write that used newer fields had its own kind. Logs still hold them all.
	createRoomV2
	updateRoomV2
	putItem
	createRoomV3
	updateRoomV3
	putItemV4
	createRoomV4
	updateRoomV4
	putEntryV4
	createRoomV5
	updateRoomV5
	deleteRoomV5
	resetClock
	putEntryV5

	lastKind = putEntryV5
)

// operation returns the oldest kind that does the same as k.
func (k kind) operation() kind {
	switch k {
	case createRoomV2, createRoomV3, createRoomV4, createRoomV5:
		return createRoom
	case updateRoomV2, updateRoomV3, updateRoomV4, updateRoomV5:
		return updateRoom
	case deleteRoomV5:
		return deleteRoom
	case putItemV4:
		return putItem
	case putEntryV4, putEntryV5:
		return putEntry
	default:
		return k
	}
}

// The first byte of every command identifies the layout of the remaining bytes.
const (
	commandFormat = 1
	statedFormat  = 2 // the version that the command needs, and then the bytes of commandFormat
)

const (
	maxCommand   = 256 << 10 // bytes per command; half of raft's suggested maximum
	maxRequestID = 256
	maxName      = 256 // bytes in a room, node or key name, which becomes a bbolt key
	maxRelease   = 256 // rooms released by one command
)

// Request makes a write idempotent. Writes with the zero Request are not deduplicated.
type Request struct {
	ID     string   // the same for every attempt of one write
	Digest [32]byte // of the request's content, to detect reuse of the ID
}

// command is the payload of a log entry. It is encoded as format, kind, length of the
// request ID (uvarint), the ID, a 32-byte digest if the ID is not empty, and the body.
// The body is JSON, or packedFormat followed by packed fields; JSON never starts with
// that byte.
type command struct {
	stated  byte // the version in statedFormat, or 0
	kind    kind
	request Request
	body    []byte
}

var errCommand = errors.New("cluster: unsupported command encoding")

func (c *command) encode() []byte {
	b := make([]byte, 0, 3+binary.MaxVarintLen64+len(c.request.ID)+len(c.request.Digest)+len(c.body))
	if c.stated == 0 {
		b = append(b, commandFormat, byte(c.kind))
	} else {
		b = append(b, statedFormat, c.stated, byte(c.kind))
	}
	b = binary.AppendUvarint(b, uint64(len(c.request.ID)))
	if c.request.ID != "" {
		b = append(b, c.request.ID...)
		b = append(b, c.request.Digest[:]...)
	}
	return append(b, c.body...)
}

// decodeCommand parses a command. It is safe on arbitrary input, because a newer
// version may have written the log.
func decodeCommand(b []byte) (command, error) {
	var c command
	switch {
	case len(b) >= 3 && b[0] == commandFormat:
	case len(b) >= 4 && b[0] == statedFormat && b[1] >= statedVersion:
		c.stated = b[1]
		b = b[1:]
	default:
		return command{}, errCommand
	}
	c.kind = kind(b[1])
	n, size := binary.Uvarint(b[2:])
	if size <= 0 || n > maxRequestID {
		return command{}, errCommand
	}
	b = b[2+size:]
	if n > 0 {
		if uint64(len(b)) < n+uint64(len(c.request.Digest)) {
			return command{}, errCommand
		}
		c.request.ID = string(b[:n])
		b = b[n:]
		b = b[copy(c.request.Digest[:], b):]
	}
	c.body = b
	return c, nil
}

// newCommand encodes a command. It returns ErrInvalid if the request ID or the command
// is too long, or if body cannot be encoded.
func newCommand(k kind, r Request, body any) ([]byte, error) {
	if len(r.ID) > maxRequestID {
		return nil, fmt.Errorf("%w: request id of more than %d bytes", ErrInvalid, maxRequestID)
	}
	c := command{kind: k, request: r}
	if p, ok := body.(packed); ok {
		c.body = p.pack([]byte{packedFormat})
	} else {
		c.stated = byte(neededVersion(reflect.ValueOf(body)))
		var err error
		c.body, err = json.Marshal(body)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
		}
	}
	b := c.encode()
	if len(b) > maxCommand {
		return nil, fmt.Errorf("%w: more than %d bytes", ErrInvalid, maxCommand)
	}
	return b, nil
}

// Command bodies.
type (
	roomBody struct {
		Room       Room
		IfRevision uint64 `json:",omitempty"`
	}
	nameBody struct {
		Name       string
		IfRevision uint64 `json:",omitempty"`
	}
)
