package srt

import (
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/datarhei/gosrt/crypto"
	"github.com/datarhei/gosrt/packet"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/internal/base/errno"
)

// maxUnrequested is how many of the oldest packets are sent again while the receiver makes no progress.
const maxUnrequested = 64

// sender sends a stream, and keeps its packets until the receiver acknowledges them. The receiver
// also does that for those that it skips as too late.
type sender struct {
	conn        net.Conn
	peer        peer
	localID     uint32
	keys        crypto.Crypto // nil without encryption
	payloadSize int
	buffer      [mtu]byte // for reading
	running     sync.WaitGroup

	mu       sync.Mutex // guards the rest
	changed  sync.Cond
	first    uint32 // the sequence number of unacked[0]
	unacked  []sentPacket
	window   int       // the limit of len(unacked)
	count    uint32    // of all packets
	progress time.Time // when the receiver last acknowledged new packets, or was ready and had them all
	err      error
}

type sentPacket struct {
	datagram []byte
	repeated time.Time
	pause    time.Duration
}

func newSender(conn net.Conn) *sender {
	s := &sender{conn: conn, localID: randomID(), first: randomID()}
	s.peer = peer{start: time.Now(), write: func(b []byte) { _, _ = conn.Write(b) }}
	s.changed.L = &s.mu
	return s
}

// write sends b without waiting to fill its last packet. It blocks while the window is full.
func (s *sender) write(b []byte) error {
	for payload := range slices.Chunk(b, s.payloadSize) {
		if err := s.writePacket(payload); err != nil {
			return err
		}
	}
	return nil
}

func (s *sender) writePacket(payload []byte) error {
	const maxMessageNumber = 1<<26 - 1
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.err == nil && len(s.unacked) >= s.window {
		s.changed.Wait()
	}
	if s.err != nil {
		return s.err
	}
	p := packet.NewPacket(nil)
	p.SetData(payload)
	h := p.Header()
	h.PacketSequenceNumber, h.MessageNumber = sequence(s.first+uint32(len(s.unacked))), 1+s.count%maxMessageNumber
	if s.keys != nil {
		if s.count > packet.MAX_SEQUENCENUMBER { // the key stream would repeat
			return errors.New("the SRT connection needs a new key")
		}
		h.KeyBaseEncryptionFlag = packet.EvenKeyEncrypted
		if err := s.keys.EncryptOrDecryptPayload(p.Data(), h.KeyBaseEncryptionFlag, h.PacketSequenceNumber.Val()); err != nil {
			return err
		}
	}
	s.count++
	s.unacked = append(s.unacked, sentPacket{datagram: s.peer.send(p)})
	return nil
}

func (s *sender) close() {
	_ = s.conn.SetWriteDeadline(time.Now().Add(idleInterval))
	s.peer.shutdown()
	_ = s.conn.Close()
	s.running.Wait()
}

// read returns the next control packet for this connection.
func (s *sender) read(deadline time.Time) (packet.Packet, error) {
	_ = s.conn.SetReadDeadline(deadline) // if this fails, so does Read
	for {
		n, err := s.conn.Read(s.buffer[:])
		if errno.Is(err, syscall.EMSGSIZE) {
			continue // the kernel has learned the path MTU, and now fragments
		} else if err != nil {
			return nil, err
		}
		p, ok := parsePacket(s.buffer[:n])
		if ok && p.Header().IsControlPacket && (p.Header().DestinationSocketId == s.localID || isHandshake(p)) {
			return p, nil
		}
	}
}

// run handles the receiver's packets until the connection ends.
func (s *sender) run() {
	s.progress = time.Now() // only this goroutine uses it
	deadline := time.Now().Add(idleInterval)
	for {
		p, err := s.read(deadline)
		s.mu.Lock()
		if errors.Is(err, os.ErrDeadlineExceeded) {
			deadline, err = time.Now().Add(idleInterval), s.keepAlive()
		} else if err == nil {
			err = s.handle(p)
		}
		s.err = err
		s.changed.Broadcast()
		s.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// keepAlive requires s.mu.
func (s *sender) keepAlive() error {
	stalled := time.Since(s.progress)
	if stalled >= bridge.SilenceTimeout {
		return os.ErrDeadlineExceeded
	}
	if stalled >= idleInterval && len(s.unacked) > 0 {
		s.repeat(len(s.unacked) - 1) // the receiver cannot notice that the last packets are lost
		// Its requests for the oldest ones may be lost too, and not be repeated in time.
		for i := range min(len(s.unacked), maxUnrequested) {
			s.repeat(i)
		}
	}
	s.peer.control(packet.CTRLTYPE_KEEPALIVE, 0, nil)
	return nil
}

// handle requires s.mu.
func (s *sender) handle(p packet.Packet) error {
	var ack packet.CIFACK
	var nak packet.CIFNAK
	switch h := p.Header(); {
	case h.ControlType == packet.CTRLTYPE_SHUTDOWN:
		return io.ErrClosedPipe
	case h.ControlType == packet.CTRLTYPE_ACK && p.UnmarshalCIF(&ack) == nil:
		if !ack.IsLite {
			s.peer.control(packet.CTRLTYPE_ACKACK, h.TypeSpecific, nil)
		}
		s.acknowledged(&ack)
	case h.ControlType == packet.CTRLTYPE_NAK && p.UnmarshalCIF(&nak) == nil:
		i := 0 // only grows, so that overlapping ranges cost nothing
		for ends := range slices.Chunk(nak.LostPacketSequenceNumber, 2) {
			for i = max(i, distance(s.first, ends[0])); i < len(s.unacked) && i <= distance(s.first, ends[1]); i++ {
				s.repeat(i)
			}
		}
	}
	if len(s.unacked) == 0 && s.window > 0 {
		s.progress = time.Now()
	}
	return nil
}

func (s *sender) acknowledged(ack *packet.CIFACK) {
	n := distance(s.first, ack.LastACKPacketSequenceNumber)
	if n < 0 || n > len(s.unacked) {
		return
	}
	s.window -= n
	if !ack.IsLite {
		s.window = int(min(ack.AvailableBufferSize, windowSize))
	}
	if n > 0 {
		clear(s.unacked[:n])
		s.first, s.unacked, s.progress = s.first+uint32(n), s.unacked[n:], time.Now()
	}
}

// repeat retransmits a packet. The pause before the next time doubles, so that NAKs cannot
// multiply the traffic at will.
func (s *sender) repeat(i int) {
	const retransmitted = 0x04
	if p := &s.unacked[i]; time.Since(p.repeated) >= p.pause {
		p.repeated, p.pause = time.Now(), min(max(2*p.pause, ackInterval/2), time.Second)
		p.datagram[4] |= retransmitted
		s.peer.write(p.datagram)
	}
}
