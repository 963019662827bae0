//go:build e2e && long && linux

package doctest

import (
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
)

func TestManualKafka(t *testing.T) {
	p := openPage(t, "docs/kafka.md")
	key := p.initialize()
	backlog := p.take("sh", "mkdir backlog")

	// Without a broker, the events stay in the outbox.
	node := p.serveWith("localhost:9092")
	publisher := p.publish(local, "demo", key)
	publisher.stop()
	node.stop()
	node.expect("stay on this node")

	broker, err := kfake.NewCluster(kfake.Ports(9092), kfake.AllowAutoTopicCreation(),
		kfake.ListenFn(func(network, address string) (l net.Listener, err error) {
			err = p.ns.Do(func() error { l, err = net.Listen(network, address); return err })
			return l, err
		}))
	if err != nil {
		t.Fatal(err)
	}
	defer broker.Close()
	p.node("cp sluice-data/kafka.db .\n" + backlog)
	p.sh("until curl -fsS http://127.0.0.1:9090/metrics | grep '^sluice_kafka_sent_total [1-9]'; do sleep 0.2; done")
	p.run("kcat -C", `"type":"session.started".*"room":"demo"`)
}
