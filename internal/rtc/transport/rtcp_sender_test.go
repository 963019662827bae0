package transport

import (
	"errors"
	"slices"
	"testing"

	"github.com/pion/rtcp"
	"github.com/pion/srtp/v3"

	"github.com/sluicemedia/sluice/internal/base/protect"
)

func TestRTCPSenderReservesBeforeItSends(t *testing.T) {
	cipher, err := protect.NewRTCPCipher(srtp.ProtectionProfileAeadAes128Gcm, make([]byte, 16), make([]byte, 12))
	if err != nil {
		t.Fatal(err)
	}
	var sent []uint32
	grants := []uint32{7, numRanges}
	s := &rtcpSender{
		cipher: cipher,
		send: func(b []byte) (int, error) {
			_, index, err := cipher.DecryptRTCP(b)
			sent = append(sent, index)
			return len(b), err
		},
		reserve: func(uint32) (uint32, error) {
			granted := grants[0]
			grants = grants[1:]
			return granted, nil
		},
	}
	write := func() error { return s.write([]rtcp.Packet{&rtcp.PictureLossIndication{}}) }
	err = s.useRange(1)
	s.next = s.end - 1
	if err = errors.Join(err, write(), write()); err != nil {
		t.Fatal(err)
	}
	s.next = s.end
	if err := write(); !errors.Is(err, errNoIndex) {
		t.Errorf("after the last range: got %v, want %v", err, errNoIndex)
	}
	if want := []uint32{firstResumedIndex + 2*rangeSize - 1, firstResumedIndex + 7*rangeSize}; !slices.Equal(sent, want) {
		t.Errorf("got the indexes %d, want %d", sent, want)
	}
}
