package kafka

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicemedia/sluice/internal/base/errno"
)

var errCredentials = errors.New("load the credentials")

// UnknownTopic is the name of the Cause for a topic that does not exist.
const UnknownTopic = "unknown topic"

// Cause is a class of failures.
type Cause struct {
	Name   string // from a closed list
	Remedy string
}

// Diagnose returns the cause of an error of Check or of an attempt to send.
func Diagnose(err error) Cause {
	brokerErr, fromBroker := errors.AsType[*kerr.Error](err)
	_, fromNetwork := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, errCredentials):
		return Cause{"credentials", "correct the file"}
	case isAny(err, kerr.UnknownTopicOrPartition, kerr.UnknownTopicID):
		return Cause{UnknownTopic, "create the topic, or correct --kafka-topic"}
	case isAny(err, kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed):
		return Cause{"authorization", "allow this user to write to the topic; before Kafka 2.8, also allow IdempotentWrite on the cluster"}
	case isAny(err, kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState):
		return Cause{"SASL", "check --kafka-sasl, --kafka-user and --kafka-password-file"}
	case isTLSError(err):
		return Cause{"TLS", "check that the port uses TLS, and --kafka-ca, --kafka-cert and --kafka-key"}
	case isCompressionError(err):
		return Cause{"compression", "set --kafka-compression to none, or to one that the brokers accept"}
	case isRejection(err):
		return Cause{"refused", "the topic accepts no event: turn off its schema validation, or raise its max.message.bytes"}
	case fromBroker:
		return Cause{brokerErr.Message, "check the topic's replicas and the broker's log"}
	case isAny(err, io.EOF, io.ErrUnexpectedEOF), errno.Is(err, syscall.ECONNRESET):
		return Cause{"connection closed", "check whether the broker requires --kafka-tls or --kafka-sasl, and the credentials"}
	case fromNetwork, isAny(err, context.DeadlineExceeded, kgo.ErrRecordRetries):
		return Cause{"unreachable", "check --kafka-brokers and --kafka-tls, and that this node can reach the brokers' advertised.listeners"}
	default:
		return Cause{"other", "see docs/kafka.md"}
	}
}

func isTLSError(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)
	op, ok := errors.AsType[*net.OpError](err)
	return untrusted || notTLS || ok && op.Op == "remote error" // how crypto/tls reports an alert
}

// isRejection reports whether the broker refused the content or the size of a batch.
func isRejection(err error) bool {
	return isAny(err, kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord)
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}
