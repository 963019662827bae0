package links

import (
	"crypto/subtle"
	"encoding/binary"
	"slices"

	"github.com/pion/rtp"
)

// maxRepairPackets is the number of repair packets that libwebrtc keeps.
const maxRepairPackets = 48

// fecDecoder recovers packets from FlexFEC (draft-ietf-payload-flexible-fec-scheme-03). Like
// libwebrtc's, it needs a repair packet that lacks only one, and is not given retransmissions.
type fecDecoder struct {
	media   map[uint16][]byte
	repairs []repairPacket
}

type repairPacket struct {
	covers       []uint16
	header, body []byte // the parity of the first 8 bytes, and of all after the fixed header
}

func (d *fecDecoder) addMedia(seq uint16, raw []byte) {
	if d.media == nil {
		d.media = map[uint16][]byte{}
	}
	d.media[seq] = raw
	delete(d.media, seq-1000)
}

func (d *fecDecoder) addRepair(payload []byte) {
	r, seq, mask := repairPacket{header: payload[:8]}, binary.BigEndian.Uint16(payload[16:]), payload[18:]
	for _, size := range []int{2, 4, 8} {
		for bit := 1; bit < 8*size; bit++ {
			if mask[bit/8]&(0x80>>(bit%8)) != 0 {
				r.covers = append(r.covers, seq)
			}
			seq++
		}
		isLast := mask[0]&0x80 != 0
		mask = mask[size:]
		if isLast {
			break
		}
	}
	r.body = mask
	d.repairs = append(d.repairs[max(0, len(d.repairs)+1-maxRepairPackets):], r)
}

// recover returns the packets that can be recovered now.
func (d *fecDecoder) recover() (packets []*rtp.Packet) {
	for i := 0; i < len(d.repairs); i++ {
		r := d.repairs[i]
		missing := slices.DeleteFunc(slices.Clone(r.covers), func(seq uint16) bool { return d.media[seq] != nil })
		if len(missing) > 1 {
			continue
		}
		d.repairs, i = slices.Delete(d.repairs, i, i+1), -1
		if len(missing) == 1 {
			packets = append(packets, d.rebuild(r, missing[0]))
		}
	}
	return packets
}

func (d *fecDecoder) rebuild(r repairPacket, seq uint16) *rtp.Packet {
	raw := slices.Concat(r.header, make([]byte, 4), r.body)
	for _, other := range r.covers {
		if b := d.media[other]; b != nil {
			header := slices.Clone(b[:8])
			binary.BigEndian.PutUint16(header[2:], uint16(len(b)-12))
			subtle.XORBytes(raw, raw, header)
			subtle.XORBytes(raw[12:], raw[12:], b[12:])
		}
	}
	raw = raw[:12+binary.BigEndian.Uint16(raw[2:])]
	raw[0] = raw[0]&0x3f | 0x80
	binary.BigEndian.PutUint16(raw[2:], seq)
	binary.BigEndian.PutUint32(raw[8:], videoSSRC)
	d.addMedia(seq, raw)
	p := new(rtp.Packet)
	must(0, p.Unmarshal(raw))
	return p
}
