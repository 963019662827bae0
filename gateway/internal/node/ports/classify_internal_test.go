package ports

import (
	"encoding/binary"
	"testing"

	"github.com/pion/stun/v4"
)

// binding returns a STUN binding request, the first message of an ICE or TURN client.
func binding(t testing.TB) []byte {
	t.Helper()
	m, err := stun.Build(stun.TransactionID, stun.BindingRequest, stun.NewUsername("remote:local"), stun.NewShortTermIntegrity("a password of ice"), stun.Fingerprint)
	if err != nil {
		t.Fatal(err)
	}
	return m.Raw
}

// framed returns a packet in an RFC 4571 frame.
func framed(packet []byte) []byte {
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(packet))), packet...)
}

func classifyCases(t testing.TB) map[string]struct {
	first []byte
	want  kind
} {
	t.Helper()
	allocate, err := stun.Build(stun.TransactionID, stun.NewType(stun.MethodAllocate, stun.ClassRequest))
	if err != nil {
		t.Fatal(err)
	}
	check := binding(t)
	long := append([]byte(nil), check...)
	long = append(long, make([]byte, 300)...) // its length has a first byte that is not 0
	return map[string]struct {
		first []byte
		want  kind
	}{
		"TLS":                 {[]byte{0x16, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3}, kindTLS},
		"HTTP/1":              {[]byte("OPTIONS /whip/demo HTTP/1.1\r\n"), kindHTTP},
		"HTTP/2":              {[]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), kindHTTP},
		"shortest request":    {[]byte("GET / HTTP/1.0\r\n"), kindHTTP},
		"STUN":                {check, kindSTUN},
		"TURN":                {allocate.Raw, kindSTUN},
		"ICE-TCP":             {framed(check), kindICE},
		"ICE-TCP, long":       {framed(long), kindICE},
		"ICE-TCP, shortest":   {framed(allocate.Raw), kindICE},
		"DTLS in a frame":     {framed([]byte{22, 254, 253, 0, 0, 0, 0, 0, 0, 0, 0, 0, 9}), kindUnknown}, // a connectivity check must come first
		"a frame too short":   {append([]byte{0, 19}, check...), kindUnknown},
		"SSH":                 {[]byte("\x00\x00SSH-2.0-x"), kindUnknown},
		"unknown TLS version": {[]byte{0x16, 2, 1, 2}, kindUnknown},
		"SSL 2":               {[]byte{0x80, 0x2e, 1, 3}, kindUnknown},
		"RDP":                 {[]byte{3, 0, 0, 0x13, 0x0e, 0xe0, 0, 0, 0, 0, 0, 1}, kindRTMP}, // fails in the RTMP handshake
		"RTMP":                {[]byte{3, 0, 0, 0, 0, 9, 0, 124, 2, 0xf7, 0x78}, kindRTMP},
		"RTMPE":               {[]byte{6, 0, 0, 0, 0, 9, 0, 124, 2, 0xf7, 0x78}, kindUnknown},
		"ICE-TCP, like RTMP":  {append([]byte{3, 0}, check...), kindICE},
		"zeros":               {make([]byte, 64), kindUnknown},
	}
}

func TestClassify(t *testing.T) {
	for name, c := range classifyCases(t) {
		t.Run(name, func(t *testing.T) {
			if got := classify(c.first); got != c.want {
				t.Errorf("got %d, want %d", got, c.want)
			}
			// Every prefix must give the same kind or ask for more bytes.
			for n := range c.first {
				if got := classify(c.first[:n]); got != kindIncomplete && got != c.want {
					t.Errorf("%d bytes: got %d, want %d or more bytes", n, got, c.want)
				}
			}
		})
	}
}

// FuzzClassify checks that sniffLen bytes always decide, and that more bytes never
// change the result.
func FuzzClassify(f *testing.F) {
	for _, c := range classifyCases(f) {
		f.Add(c.first)
	}
	f.Fuzz(func(t *testing.T, first []byte) {
		got := classify(first)
		if len(first) >= sniffLen && got == kindIncomplete {
			t.Errorf("%x: undecided", first)
		}
		for n := range first {
			if before := classify(first[:n]); before != kindIncomplete && before != got {
				t.Errorf("%x: %d at first, then %d", first, before, got)
			}
		}
	})
}

func BenchmarkTell(b *testing.B) {
	for name, c := range classifyCases(b) {
		if c.want == kindUnknown {
			continue
		}
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if classify(c.first) != c.want {
					b.Fatal("wrong kind")
				}
			}
		})
	}
}
