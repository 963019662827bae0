package negotiate

import (
	"slices"
	"strconv"

	"github.com/pion/sdp/v3"
)

const (
	// MaxDataMessage is the size limit of a message that a client sends on a data channel.
	MaxDataMessage = 64 << 10
	// defaultDataMessage applies to an offer without a=max-message-size (RFC 8841
	// section 6.1).
	defaultDataMessage = 64 << 10
	// largestDataMessage replaces an offer's larger or unlimited size.
	largestDataMessage = 256 << 10

	dataProto  = "UDP/DTLS/SCTP"
	dataFormat = "webrtc-datachannel"
	sctpPort   = "5000" // the only one from which pion can start an association
)

// parseDataSection returns the size of the largest message that the client accepts on a
// data channel (RFC 8841), or 0 if the section offers none that the gateway can serve.
func (s *Section) parseDataSection(m *sdp.MediaDescription) (maxMessage int) {
	port, hasPort := m.Attribute("sctp-port")
	if s.Kind != "application" || s.disabled || s.proto != dataProto || s.formats[0] != dataFormat || hasPort && port != sctpPort {
		return 0
	}
	text, _ := m.Attribute("max-message-size")
	switch size, err := strconv.ParseUint(text, 10, 64); {
	case err != nil:
		return defaultDataMessage
	case size == 0:
		return largestDataMessage
	default:
		return int(min(size, largestDataMessage))
	}
}

// offeredData returns the index of the first section that offers data channels, or -1.
func (o *Offer) offeredData() int {
	return slices.IndexFunc(o.Sections, func(s Section) bool { return s.maxMessage > 0 })
}

// OffersData reports whether the offer has a section for data channels.
func (o *Offer) OffersData() bool { return o.offeredData() >= 0 }

// AcceptData makes the checks and answers accept the offer's first section for data
// channels.
func (o *Offer) AcceptData() { o.acceptsData = true }

// acceptedData returns the index of the accepted section for data channels, or -1.
func (o *Offer) acceptedData() int {
	if !o.acceptsData {
		return -1
	}
	return o.offeredData()
}

// MaxMessage returns the size of the largest message that may be sent to the client on a
// data channel, or 0 if no data channels are accepted.
func (o *Offer) MaxMessage() int {
	if i := o.acceptedData(); i >= 0 {
		return o.Sections[i].maxMessage
	}
	return 0
}

// WithoutData returns the offer without its accepted section for data channels.
func (o *Offer) WithoutData() *Offer {
	data := o.acceptedData()
	if data < 0 {
		return o
	}
	out := *o
	out.acceptsData, out.Sections, out.group = false, slices.Delete(slices.Clone(o.Sections), data, data+1), nil
	for _, i := range o.group {
		if i < data {
			out.group = append(out.group, i)
		} else if i > data {
			out.group = append(out.group, i-1)
		}
	}
	return &out
}

// dataDescription returns the m-section for data channels of a side that accepts messages
// of up to maxMessage bytes.
func (s *Section) dataDescription(maxMessage int) *sdp.MediaDescription {
	m := s.description([]string{dataFormat})
	return m.WithValueAttribute("sctp-port", sctpPort).WithValueAttribute("max-message-size", strconv.Itoa(maxMessage))
}
