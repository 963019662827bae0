package ratelimit

import (
	"encoding/binary"
	"net/netip"
	"testing"
	"time"
)

func TestFailureBuckets(t *testing.T) {
	now := time.Unix(1000, 0)
	limiter := &NewFailures().buckets
	a, b := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	for i := range failureBurst {
		if !limiter.take(a, now) {
			t.Fatalf("failure %d of %d is limited", i+1, failureBurst)
		}
	}
	if limiter.take(a, now) {
		t.Errorf("more than %d failures at once are allowed", failureBurst)
	}
	if !limiter.take(b, now) {
		t.Error("another address is limited too")
	}
	now = now.Add(time.Second)
	for i := range failureRate {
		if !limiter.take(a, now) {
			t.Fatalf("failure %d of %d of the next second is limited", i+1, failureRate)
		}
	}
	if limiter.take(a, now) {
		t.Errorf("more than %d failures a second are allowed", failureRate)
	}
	// A generation later the address is still limited.
	now = now.Add(failureBurst / failureRate * time.Second / 2)
	for limiter.take(a, now) {
	}
	now = now.Add(failureBurst/failureRate*time.Second/2 + time.Second)
	limiter.take(netip.MustParseAddr("192.0.2.3"), now)
	if len(limiter.previous) != 2 {
		t.Fatalf("%d addresses are in the old generation, want 2", len(limiter.previous))
	}
	allowed := 0
	for limiter.take(a, now) {
		allowed++
	}
	if allowed != failureRate*4 {
		t.Errorf("after 4 s %d failures are allowed, want %d", allowed, failureRate*4)
	}
}

func TestSubnet(t *testing.T) {
	for _, tc := range []struct {
		one, other string
		same       bool
	}{
		{"192.0.2.1", "192.0.2.2", false},
		{"192.0.2.1", "::ffff:192.0.2.1", true},
		{"2001:db8:0:1::1", "2001:db8:0:1:ffff::2", true},
		{"2001:db8:0:1::1", "2001:db8:0:2::1", false},
		{"fe80::1%eth0", "fe80::1%eth1", true},
	} {
		if got := Subnet(netip.MustParseAddr(tc.one)) == Subnet(netip.MustParseAddr(tc.other)); got != tc.same {
			t.Errorf("%s and %s: same subnet %t, want %t", tc.one, tc.other, got, tc.same)
		}
	}
	if got := Subnet(netip.Addr{}); got.IsValid() {
		t.Errorf("zero address: got %s", got)
	}
}

func TestBucketsLimitKeys(t *testing.T) {
	limiter := &NewFailures().buckets
	now := time.Unix(1000, 0)
	for i := range uint32(5 * maxKeys) {
		limiter.take(netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, 1<<24+i))), now)
		if len(limiter.current)+len(limiter.previous) > 2*maxKeys {
			t.Fatalf("%d addresses are kept", len(limiter.current)+len(limiter.previous))
		}
	}
}

func TestRefundDoesNotExceedBurst(t *testing.T) {
	b := buckets[netip.Addr]{burst: 2, rate: 1}
	now, a := time.Unix(1000, 0), netip.MustParseAddr("192.0.2.1")
	for range 10 {
		b.refund(a, now)
	}
	n := 0
	for b.take(a, now) {
		n++
	}
	if n != 2 {
		t.Errorf("got %d tokens, want 2", n)
	}
}
