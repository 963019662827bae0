package bitstream

import (
	"bytes"
	"testing"
)

func TestAnnounced(t *testing.T) {
	for _, c := range []struct {
		name  string
		codec Codec
		fmtp  string
		want  []string
	}{
		{"H264", H264, "packetization-mode=1; Sprop-Parameter-Sets=Z0LAHg==,aM48gA==,!!;x=y", []string{"\x67\x42\xc0\x1e", "\x68\xce\x3c\x80"}},
		{"H265", H265, "sprop-vps=QAE=;sprop-sps=QgE=; sprop-pps=RAE=", []string{"\x40\x01", "\x42\x01", "\x44\x01"}},
		{"of the other codec", H264, "sprop-vps=QAE=", nil},
		{"of none", VP8, "sprop-parameter-sets=Z0LAHg==", nil},
		{"nothing", H264, "sprop-parameter-sets=;;=", nil},
	} {
		got := Announced(c.codec, c.fmtp)
		if len(got) != len(c.want) {
			t.Errorf("%s: got % x, want % x", c.name, got, c.want)
			continue
		}
		for i := range got {
			if !bytes.Equal(got[i], []byte(c.want[i])) {
				t.Errorf("%s: got % x, want % x", c.name, got[i], c.want[i])
			}
		}
	}
}
