package kafka

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const (
	dialTimeout   = 5 * time.Second
	clientRetries = 4 // after these, the client returns the cause and the Exporter retries
)

// Target is a topic and the way to reach it.
type Target struct {
	Brokers     []string // HOST:PORT
	Topic       string
	Compression string // see Codec
	// Credentials is called for each new client, so that changed files take effect.
	Credentials func() (Credentials, error)
}

// Credentials secure the connections to the brokers. The zero value means plaintext without
// authentication.
type Credentials struct {
	TLS  *tls.Config
	SASL sasl.Mechanism
}

// Mechanism returns the SASL mechanism with a name.
func Mechanism(name, user, password string) (sasl.Mechanism, error) {
	switch name {
	case "plain":
		return plain.Auth{User: user, Pass: password}.AsMechanism(), nil
	case "scram-sha-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism(), nil
	case "scram-sha-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism(), nil
	default:
		return nil, fmt.Errorf("unknown mechanism %q: want plain, scram-sha-256 or scram-sha-512", name)
	}
}

// connect returns a client once a broker has described the topic. With create, a broker
// that creates topics on demand creates a missing one.
func (t *Target) connect(ctx context.Context, create bool, hooks ...kgo.Hook) (*kgo.Client, *kmsg.MetadataResponse, error) {
	credentials, err := t.Credentials()
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", errCredentials, err)
	}
	codec, err := Codec(t.Compression)
	if err != nil {
		return nil, nil, err
	}
	options := []kgo.Opt{
		kgo.WithContext(ctx), kgo.SeedBrokers(t.Brokers...), kgo.ClientID("sluice"), kgo.DisableClientMetrics(),
		kgo.DialTimeout(dialTimeout), kgo.DialTLSConfig(credentials.TLS), kgo.RequestRetries(clientRetries), kgo.MetadataMinAge(time.Second),
		kgo.DefaultProduceTopic(t.Topic), kgo.RequiredAcks(kgo.AllISRAcks()), kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil)),
		kgo.ManualFlushing(), kgo.MaxBufferedRecords(batchBytes), kgo.RecordRetries(clientRetries), kgo.AllowIdempotentProduceCancellation(),
		kgo.ProducerBatchCompression(codec), kgo.WithHooks(hooks...),
	}
	if credentials.SASL != nil {
		options = append(options, kgo.SASL(credentials.SASL))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return nil, nil, err
	}
	metadata, err := t.describe(ctx, client, create)
	if err != nil {
		client.Close()
		return nil, nil, err
	}
	return client, metadata, nil
}

// describe returns metadata with exactly one topic.
func (t *Target) describe(ctx context.Context, client *kgo.Client, create bool) (*kmsg.MetadataResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	if err := client.Ping(ctx); err != nil { // tries each broker once, without delays
		return nil, cmp.Or(ctx.Err(), err)
	}
	request := kmsg.NewPtrMetadataRequest()
	request.Topics, request.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: &t.Topic}}, create
	metadata, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	if len(metadata.Topics) != 1 {
		return nil, errors.New("the broker does not describe the topic")
	}
	return metadata, kerr.ErrorForCode(metadata.Topics[0].ErrorCode)
}

// Check connects to the leaders of the topic's partitions, and returns the number of
// partitions. It writes and creates nothing.
func (t *Target) Check(ctx context.Context) (int, error) {
	client, metadata, err := t.connect(ctx, false)
	if err != nil {
		return 0, err
	}
	defer client.Close()
	partitions := metadata.Topics[0].Partitions
	for _, b := range metadata.Brokers {
		if !slices.ContainsFunc(partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == b.NodeID }) {
			continue
		}
		if _, err := client.Broker(int(b.NodeID)).Request(ctx, kmsg.NewPtrApiVersionsRequest()); err != nil {
			return 0, fmt.Errorf("broker %d, advertised as %s: %w", b.NodeID, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), err)
		}
	}
	return len(partitions), nil
}
