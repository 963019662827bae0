package rtsp

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/media/nalu"
)

// Captions, recovery points and time codes travel in SEI, which cameras packetize in many ways.
func TestNALUnitsSurvive(t *testing.T) {
	const (
		sets264 = sps + " " + pps
		sets265 = "40010c01ffff01600000030090000003000003005d959809 " +
			"42010101600000030090000003000003005da00280802d165959a4932bc05a70800001f480003a9804 4401c172b46240"
	)
	for name, c := range map[string]struct{ codec, payloads, want string }{
		"SEI after parameter sets": {"H264", sets264 + " 0606018480 6588", sets264 + " 0606018480 6588"},
		"SEI after a delimiter":    {"H264", "0910 0604010180 " + sets264 + " 0605010280 6588", "0910 0604010180 " + sets264 + " 0605010280 6588"},
		"aggregated SEI":           {"H264", sets264 + " 180005060601848000050604010180 6588", sets264 + " 0606018480 0604010180 6588"},
		"fragmented SEI":           {"H264", sets264 + " 1c860601 1c468480 6588", sets264 + " 0606018480 6588"},
		"empty fragments":          {"H264", sets264 + " 7c85 7c0588 7c05 7c0584 7c45", sets264 + " 658884"},
		"only one fragment":        {"H264", sets264 + " 7cc588", sets264 + " 6588"},
		"H265 SEI":                 {"H265", sets265 + " 4e010601c480 2601af08", sets265 + " 4e010601c480 2601af08"},
		"H265 aggregated SEI": {
			"H265", "6001" + aggregate(sets265) + " 6001" + aggregate("4e010601c480 4e0104010180") + " 2601af08",
			sets265 + " 4e010601c480 4e0104010180 2601af08",
		},
		"H265 fragmented SEI": {
			"H265", "6001" + aggregate(sets265) + " 6201a70601 620167c480 620193af 62015308 6201a88401 6201680180",
			sets265 + " 4e010601c480 2601af08 500184010180",
		},
		"H265 empty fragments": {"H265", sets265 + " 620193af 620113 62011308 620153", sets265 + " 2601af08"},
	} {
		input := setup(section("video", c.codec+"/90000", ""))
		payloads := strings.Fields(c.payloads)
		for i, payload := range payloads {
			p := []byte(rtpPacket(0, uint16(1+i), 0, payload))
			if i < len(payloads)-1 {
				p[5] &^= 0x80 // the marker, after the header of the interleaved frame
			}
			input += string(p)
		}
		input += rtpPacket(0, uint16(1+len(payloads)), 3600, map[string]string{"H264": "419a", "H265": "0201d008"}[c.codec])
		all, err := (&script{inputs: []string{input}}).pull(t.Context(), "rtsp")
		if len(all) != 2 {
			t.Errorf("%s: got %d frames and %v, want 2", name, len(all), err)
			continue
		}
		units, _ := nalu.Split(all[0].Data)
		if got := fmt.Sprintf("%x", units); got != "["+c.want+"]" {
			t.Errorf("%s: got %s, want [%s]", name, got, c.want)
		}
	}
}

// aggregate puts its length before each of some hexadecimal NAL units.
func aggregate(units string) (payload string) {
	for unit := range strings.FieldsSeq(units) {
		payload += fmt.Sprintf("%04x%s", hex.DecodedLen(len(unit)), unit)
	}
	return payload
}
