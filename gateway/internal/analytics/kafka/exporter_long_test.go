//go:build long

package kafka

import (
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// misadvertised is a listener that reports another address than its own.
type misadvertised struct {
	net.Listener
	advertised net.Addr
}

func (l misadvertised) Addr() net.Addr { return l.advertised }

func TestWrongAdvertisedAddressIsLogged(t *testing.T) {
	t.Parallel()
	listen := func() net.Listener {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	actual, closed := listen(), listen()
	closed.Close()
	startBroker(t, kfake.SeedTopics(1, topic), kfake.ListenFn(func(string, string) (net.Listener, error) {
		return misadvertised{actual, closed.Addr()}, nil
	}))
	cfg, log := testConfig(t, actual.Addr().String())
	x, _ := open(t, cfg)
	put(x, 0, 10)
	testwait.Eventually(t, "the address is logged", func() bool { return log.Count("advertised as "+closed.Addr().String()) == 1 })
}

func TestTooFewReplicas(t *testing.T) {
	t.Parallel()
	broker := startBroker(t, kfake.SeedTopics(2, topic))
	fault := broker.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.NotEnoughReplicas, Count: -1})
	cfg, log := testConfig(t, broker.ListenAddrs()...)
	x, stop := open(t, cfg)
	put(x, 0, 100)
	testwait.Eventually(t, "the cause is logged", func() bool { return log.Count("cause=NOT_ENOUGH_REPLICAS") == 1 })
	if s := x.Stats(); s.Records != 100 || s.Sent+s.Rejected != 0 {
		t.Errorf("got %+v, want all 100 events kept", s)
	}
	fault.Remove()
	stop()
	wantEvents(t, broker, 0, 100)
}
