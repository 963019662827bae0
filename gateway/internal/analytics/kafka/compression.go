package kafka

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var errEventHubs = errors.New("the brokers are Azure Event Hubs, which accepts no compression but gzip")

// Codec returns the compression with a name. The empty name means snappy.
func Codec(name string) (kgo.CompressionCodec, error) {
	switch name {
	case "none":
		return kgo.NoCompression(), nil
	case "gzip":
		return kgo.GzipCompression(), nil
	case "snappy", "":
		return kgo.SnappyCompression(), nil
	case "lz4":
		return kgo.Lz4Compression(), nil
	case "zstd":
		return kgo.ZstdCompression(), nil
	default:
		return kgo.NoCompression(), fmt.Errorf("unknown compression %q: want none, gzip, snappy, lz4 or zstd", name)
	}
}

// Probe returns an error if the brokers refuse the compression, or the user may not write.
// Only a produce request shows that, so it sends one with a batch that has no record.
func (t *Target) Probe(ctx context.Context) error {
	isEventHubs := func(broker string) bool { return strings.Contains(strings.ToLower(broker), ".servicebus.windows.net:") }
	if slices.ContainsFunc(t.Brokers, isEventHubs) && t.Compression != "none" && t.Compression != "gzip" {
		return errEventHubs
	}
	batch, err := emptyBatch(t.Compression)
	if err != nil {
		return err
	}
	client, metadata, err := t.connect(ctx, false)
	if err != nil {
		return err
	}
	defer client.Close()
	topic := metadata.Topics[0]
	if len(topic.Partitions) == 0 {
		return nil
	}
	request := kmsg.NewPtrProduceRequest()
	request.Acks = -1
	request.Topics = []kmsg.ProduceRequestTopic{{
		Topic: t.Topic, TopicID: topic.TopicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: topic.Partitions[0].Partition, Records: batch}},
	}}
	// Any other result says nothing, because a broker may refuse an empty batch in any way.
	if response, _ := request.RequestWith(ctx, client.Broker(int(topic.Partitions[0].Leader))); response != nil {
		for _, topic := range response.Topics {
			for _, p := range topic.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); isCompressionError(err) || errors.Is(err, kerr.TopicAuthorizationFailed) {
					return err
				}
			}
		}
	}
	return nil
}

// emptyBatch encodes a compressed batch without records. Its offsets claim one, so that a
// broker does not store it.
func emptyBatch(compression string) ([]byte, error) {
	codec, err := Codec(compression)
	compressor, compressorErr := kgo.DefaultCompressor(codec)
	if err := cmp.Or(err, compressorErr); err != nil {
		return nil, err
	}
	batch := kmsg.RecordBatch{PartitionLeaderEpoch: -1, Magic: 2, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1}
	if compressor != nil {
		records, used := compressor.Compress(new(bytes.Buffer), nil)
		batch.Records, batch.Attributes = records, int16(used)
	}
	const lengthAt, crcAt = 8, 17 // each covers the bytes after it
	b := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(b[lengthAt:], uint32(len(b)-lengthAt-4))
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[crcAt+4:], crc32.MakeTable(crc32.Castagnoli)))
	return b, nil
}

func isCompressionError(err error) bool {
	return isAny(err, kerr.UnsupportedForMessageFormat, kerr.UnsupportedCompressionType, errEventHubs)
}
