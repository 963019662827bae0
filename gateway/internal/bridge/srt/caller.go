package srt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/datarhei/gosrt/crypto"
	"github.com/datarhei/gosrt/packet"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/ts"
)

// handshakeInterval is the time after which a caller repeats a handshake.
const handshakeInterval = 250 * time.Millisecond

// options are the settings of a caller.
type options struct {
	streamID, passphrase string
	latency              time.Duration
	keyLength            int // in bytes; 0 for the default
}

func parseOptions(to bridge.Remote) (options, error) {
	o, query := options{latency: defaultLatency}, to.URL.RawQuery
	if to.URL.Fragment != "" { // services hand out streamid=#!::… unescaped
		query += "#" + to.URL.EscapedFragment()
	}
	for pair := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(pair, "=")
		if decoded, err := url.PathUnescape(value); err == nil {
			value = decoded
		}
		switch name {
		case "streamid":
			o.streamID = value
		case "passphrase":
			o.passphrase = value
		case "pbkeylen":
			o.keyLength = map[string]int{"24": 24, "32": 32}[value]
		case "mode":
			if value != "caller" {
				return o, errors.New("the SRT mode must be caller")
			}
		case "latency":
			n, err := strconv.ParseUint(value, 10, 32)
			o.latency = time.Duration(n) * time.Millisecond
			if o.latency > maxLatency {
				o.latency /= 1000 // ffmpeg and OBS count microseconds
			}
			if err != nil || o.latency < minNAKInterval || o.latency > maxLatency {
				return o, errors.New("the SRT latency must be 20 to 8000 milliseconds")
			}
		}
	}
	if len(o.streamID) > maxStreamID {
		return o, errors.New("the SRT stream ID exceeds 512 bytes")
	}
	o.passphrase = cmp.Or(to.Secret, o.passphrase)
	return o, checkPassphrase(o.passphrase)
}

// call performs the caller's handshake (section 4.3.1) on a connected UDP socket, which the sender then owns.
func call(ctx context.Context, conn net.Conn, o options) (*sender, error) {
	ctx, cancel := context.WithTimeout(ctx, bridge.SilenceTimeout)
	defer cancel()
	s := newSender(conn)
	request := packet.CIFHandshake{
		IsRequest: true, Version: 4, HandshakeType: packet.HSTYPE_INDUCTION, SRTSocketId: s.localID,
		InitialPacketSequenceNumber: sequence(s.first), MaxTransmissionUnitSize: mtu, MaxFlowWindowSize: windowSize,
	}
	request.PeerIP.FromNetAddr(conn.RemoteAddr())
	response, err := s.exchange(ctx, &request)
	if err != nil {
		return nil, err
	}
	if response.Version != 5 || response.ExtensionField != handshakeMagic {
		return nil, fmt.Errorf("%w: the server needs SRT 1.3 or later", bridge.ErrMalformed)
	}
	request.Version, request.HandshakeType, request.SynCookie = 5, packet.HSTYPE_CONCLUSION, response.SynCookie
	request.HasHS, request.SRTHS, request.HasSID, request.StreamId = true, liveMode(o.latency), true, o.streamID
	if o.passphrase != "" {
		request.HasKM, request.SRTKM = true, &packet.CIFKeyMaterialExtension{}
		// The server may advertise a key length, in units of 8 bytes.
		s.keys, err = crypto.NewWithMode(max(o.keyLength, 8*int(min(max(response.EncryptionField, 2), 4))), crypto.ModeCTR)
		if err != nil {
			return nil, err
		}
		if err := s.keys.MarshalKM(request.SRTKM, o.passphrase, packet.EvenKeyEncrypted); err != nil {
			return nil, err
		}
	}
	if response, err = s.exchange(ctx, &request); err != nil {
		return nil, err
	}
	const overhead = 28 + headerSize // SRT counts the headers of IPv4 and UDP
	s.peer.id, s.window = response.SRTSocketId, int(min(response.MaxFlowWindowSize, windowSize))
	s.payloadSize = (int(min(response.MaxTransmissionUnitSize, mtu)) - overhead) / ts.PacketSize * ts.PacketSize
	switch {
	case response.HasKM != request.HasKM || response.HasKM && response.SRTKM.Wrap == nil:
		err = bridge.ErrUnauthorized
	case !response.HasHS || s.payloadSize <= 0:
		err = fmt.Errorf("%w: the server's handshake is unusable", bridge.ErrMalformed)
	default:
		s.running.Go(s.run)
		return s, nil
	}
	s.peer.shutdown()
	return nil, err
}

// exchange repeats a handshake until the server responds. The response may be incomplete.
func (s *sender) exchange(ctx context.Context, request *packet.CIFHandshake) (*packet.CIFHandshake, error) {
	for ctx.Err() == nil {
		s.peer.control(packet.CTRLTYPE_HANDSHAKE, 0, request)
		for deadline := time.Now().Add(handshakeInterval); ; {
			p, err := s.read(deadline)
			if errors.Is(err, os.ErrDeadlineExceeded) {
				break
			} else if err != nil {
				return nil, err
			}
			if h, _ := parseHandshake(p); h.HandshakeType == request.HandshakeType {
				return &h, nil
			} else if int32(h.HandshakeType) >= int32(rejectUnknown) {
				return nil, rejectionError(h.HandshakeType)
			}
		}
	}
	return nil, ctx.Err()
}

func rejectionError(code packet.HandshakeType) error {
	if code >= rejectStatus {
		code -= 1000 // servers that use gosrt do not add this
	}
	switch code {
	// rejectPeer is what a server sends whose application refuses without a reason.
	case rejectPeer, rejectBadSecret, rejectUnsecure, 1000 + http.StatusUnauthorized, 1000 + http.StatusForbidden:
		return fmt.Errorf("%w: rejection %d", bridge.ErrUnauthorized, uint32(code))
	default:
		return fmt.Errorf("%w: rejection %d", bridge.ErrRefused, uint32(code))
	}
}
