package session

import (
	"github.com/pion/rtcp"

	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

// IncomingTrack is one RTP stream of a publisher. Its exported fields are:
//
//   - Kind, Codec, SSRC, RID and Extensions, which describe the stream.
//   - PayloadType, the codec's payload type, and REDPayloadType. If the latter is not 0,
//     any packet may use it instead (RFC 2198).
//   - OnSenderReport, a func(ntp uint64, rtp uint32, arrived time.Time) that is called for
//     every sender report of the stream. Set it in PublisherSetup.Track.
//   - OnPacket, an optional func(b []byte, arrived time.Time) bool that may take a packet
//     instead of Read, which saves waking the reader. It is called only while all earlier
//     packets have been read and Read has been called again, so packets stay in order. If
//     it returns false, Read returns the packet. It runs on the goroutine that reads the
//     socket for all sessions, so it must not block or retain b. Set it in
//     PublisherSetup.Track.
type IncomingTrack transport.IncomingTrack

// Read blocks until the next RTP packet is available and copies it to b. RTX packets
// are returned as the original packets. Read returns io.EOF once the stream has ended.
func (t *IncomingTrack) Read(b []byte) (int, error) { return (*transport.IncomingTrack)(t).Read(b) }

// WriteRTCP sends pkts to the publisher in one datagram.
func (t *IncomingTrack) WriteRTCP(pkts []rtcp.Packet) error {
	return (*transport.IncomingTrack)(t).WriteRTCP(pkts)
}
