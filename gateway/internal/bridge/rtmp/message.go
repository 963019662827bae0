package rtmp

import (
	"bytes"
	"encoding/binary"
)

// Message types (sections 5.4, 6.2 and 7.1).
const (
	typeChunkSize     = 1
	typeAbort         = 2
	typeAck           = 3
	typeUserControl   = 4
	typeWindowSize    = 5
	typePeerBandwidth = 6
	typeAudio         = 8
	typeVideo         = 9
	typeCommandAMF3   = 17
	typeData          = 18
	typeCommand       = 20
	typeAggregate     = 22
)

// Events of user control messages (section 7.1.7).
const (
	eventStreamBegin = 0
	eventPing        = 6
	eventPong        = 7
)

// Codes of the onStatus command.
const (
	codeStart    = "NetStream.Publish.Start"
	codeDenied   = "NetStream.Publish.Denied"
	codeRejected = "NetStream.Publish.Rejected"
)

type message struct {
	kind   byte
	stream uint32
	time   uint32 // in milliseconds
	body   []byte
}

func controlMessage(kind byte, value uint32, more ...byte) message {
	return message{kind: kind, body: append(binary.BigEndian.AppendUint32(nil, value), more...)}
}

func eventMessage(event byte, value uint32) message {
	return message{kind: typeUserControl, body: binary.BigEndian.AppendUint32([]byte{0, event}, value)}
}

func commandMessage(stream uint32, values ...any) message {
	return message{kind: typeCommand, stream: stream, body: appendAMF(nil, values...)}
}

func statusMessage(stream uint32, level, code, description string) message {
	return commandMessage(stream, "onStatus", 0, nil, statusObject(level, code, description))
}

func statusObject(level, code, description string) object {
	return object{{"level", level}, {"code", code}, {"description", description}}
}

// command holds the first four values of a command message (section 7.2). Missing ones are zero.
type command struct {
	name        string
	transaction float64
	object      object
	argument    any
}

// command returns the zero command for a message of another type.
func (m message) command() (c command, err error) {
	if m.kind != typeCommand && m.kind != typeCommandAMF3 {
		return c, nil
	}
	// The AMF 3 message type has a zero byte before values in AMF 0.
	values, err := decodeAMF(bytes.TrimPrefix(m.body, []byte{0}))
	var first [4]any
	copy(first[:], values)
	c.name, _ = first[0].(string)
	c.transaction, _ = first[1].(float64)
	c.object, _ = first[2].(object)
	c.argument = first[3]
	return c, err
}
