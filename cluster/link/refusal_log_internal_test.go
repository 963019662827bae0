package link

import (
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// Neither one host with many reasons nor many hosts can fill the log or memory. A
// warning repeats after a minute.
func TestRefusalLogLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r refusalLog
		host := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}) }
		count := func(hosts, reasons int) (warned int) {
			for h := range hosts {
				for reason := range reasons {
					if r.shouldWarn(refusal{host(h), fmt.Sprint(reason)}) {
						warned++
					}
				}
			}
			return warned
		}
		if got := count(1, 1000); got != maxWarningsPerHost {
			t.Errorf("%d warnings of one host, want %d", got, maxWarningsPerHost)
		}
		if !r.shouldWarn(refusal{host(1), "x"}) || r.shouldWarn(refusal{host(1), "x"}) {
			t.Error("want exactly one warning for another host")
		}
		time.Sleep(warnInterval)
		if !r.shouldWarn(refusal{host(1), "x"}) {
			t.Error("the warning did not repeat after a minute")
		}
		if got := 1 + count(1000, 2); got != maxWarnings || len(r.warned) != maxWarnings {
			t.Errorf("%d warnings in a minute and %d kept, want %d", got, len(r.warned), maxWarnings)
		}
	})
}
