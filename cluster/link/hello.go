package link

import (
	"errors"
	"fmt"
	"io"
)

// hello starts a plaintext connection that is not HTTP. It consists of the protocol
// byte and the length-prefixed names of the dialing and the dialed node. The response
// is one ack byte.
type hello struct {
	proto    Protocol
	from, to string
}

// ack is the one-byte response to a new non-HTTP connection, in plaintext or TLS.
type ack byte

const (
	ackAccepted    ack = 0
	ackWrongNode   ack = 1 // a different node was dialed
	ackNoListener  ack = 2 // the protocol has no listener
	ackTLSRequired ack = 3 // sent in response to plaintext
)

func (a ack) err() error {
	switch a {
	case ackAccepted:
		return nil
	case ackWrongNode:
		return ErrWrongNode
	case ackNoListener:
		return ErrRefused
	case ackTLSRequired:
		return errors.New("the peer requires TLS: give this node the --cluster-ca of the cluster")
	case 'H': // the start of "HTTP/1.1 400 Bad Request"
		return ErrOtherPort
	default:
		return fmt.Errorf("unknown response %d: does the peer run a different version?", a)
	}
}

func (h hello) marshal() []byte {
	b := []byte{byte(h.proto), byte(len(h.from))}
	b = append(b, h.from...)
	b = append(b, byte(len(h.to)))
	return append(b, h.to...)
}

// readHello reads a hello without reading past its end.
func readHello(r io.Reader) (hello, error) {
	var h hello
	var size [1]byte
	if _, err := io.ReadFull(r, size[:]); err != nil {
		return h, err
	}
	h.proto = Protocol(size[0])
	if h.proto.alpn() == "" {
		return h, fmt.Errorf("unsupported protocol %d", h.proto)
	}
	for _, name := range []*string{&h.from, &h.to} {
		if _, err := io.ReadFull(r, size[:]); err != nil {
			return h, err
		}
		if size[0] == 0 {
			continue
		}
		if size[0] > maxName {
			return h, errors.New("node name too long")
		}
		text := make([]byte, size[0])
		if _, err := io.ReadFull(r, text); err != nil {
			return h, err
		}
		*name = string(text)
		if !isValidName(*name) {
			return h, errors.New("invalid node name")
		}
	}
	return h, nil
}
