package bitstream

import (
	"encoding/base64"
	"strings"
)

// Announced returns the parameter sets in an fmtp line: sprop-parameter-sets for H264
// (RFC 6184 section 8.1), and sprop-vps, sprop-sps and sprop-pps for H265 (RFC 7798
// section 7.1). It skips malformed values.
func Announced(c Codec, fmtp string) (nals [][]byte) {
	for param := range strings.SplitSeq(fmtp, ";") {
		key, value, _ := strings.Cut(strings.TrimSpace(param), "=")
		if !isSpropKey(c, strings.ToLower(key)) {
			continue
		}
		for set := range strings.SplitSeq(value, ",") {
			if nal, err := base64.StdEncoding.DecodeString(strings.TrimSpace(set)); err == nil && len(nal) > 0 {
				nals = append(nals, nal)
			}
		}
	}
	return nals
}

func isSpropKey(c Codec, key string) bool {
	switch c {
	case H264:
		return key == "sprop-parameter-sets"
	case H265:
		return key == "sprop-vps" || key == "sprop-sps" || key == "sprop-pps"
	default:
		return false
	}
}
