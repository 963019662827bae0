package aac

import "testing"

func TestParse(t *testing.T) {
	for name, c := range map[string]struct {
		config string
		want   Format
	}{
		"stereo":                 {"\x11\x90", Format{48000, 2}},
		"mono":                   {"\x12\x08", Format{44100, 1}},
		"as ffmpeg writes it":    {"\x11\x90\x56\xe5\x00", Format{48000, 2}},
		"HE-AAC in an extension": {"\x13\x10\x56\xe5\x98", Format{}},
		"HE-AAC":                 {"\x2b\x11\x88\x00", Format{}},
		"5.1":                    {"\x11\xb0", Format{}},
		"a custom layout":        {"\x11\x80", Format{}},
		"960 samples":            {"\x11\x94", Format{}},
		"an explicit rate":       {"\x17\x90", Format{}},
		"truncated":              {"\x11", Format{}},
	} {
		got, ok := Parse([]byte(c.config))
		if got != c.want || ok != (got.Config() != nil) || ok && string(got.Config()) != c.config[:2] {
			t.Errorf("%s: got %v, %t and the configuration %x, want %v", name, got, ok, got.Config(), c.want)
		}
	}
}
