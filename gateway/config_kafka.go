package gateway

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/kafka"
	"github.com/sluicemedia/sluice/gateway/internal/doctor"
	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/base/text"
)

const (
	defaultKafkaTopic      = "sluice.events"
	defaultKafkaOutboxSize = 256 << 20
	minKafkaOutboxSize     = 1 << 20
	kafkaCheckTimeout      = 10 * time.Second
)

var kafkaTopicName = regexp.MustCompile(`^[A-Za-z0-9._-]{1,249}$`)

func checkKafka(c *Config) error {
	var errs []error
	for _, broker := range c.KafkaBrokers {
		errs = append(errs, settingError("kafka-brokers", checkKafkaBroker(broker)))
	}
	if topic := cmp.Or(c.KafkaTopic, defaultKafkaTopic); !kafkaTopicName.MatchString(topic) || topic == "." || topic == ".." {
		errs = append(errs, errors.New("kafka-topic: want 1 to 249 characters of A-Z a-z 0-9 . _ -, other than . and .. alone"))
	}
	if c.KafkaOutboxSize != 0 && c.KafkaOutboxSize < minKafkaOutboxSize {
		errs = append(errs, errors.New("kafka-outbox-size: must be at least 1MiB"))
	}
	_, err := kafka.Codec(c.KafkaCompression)
	errs = append(errs, settingError("kafka-compression", err))
	if (c.KafkaCert == "") != (c.KafkaKey == "") {
		errs = append(errs, errors.New("kafka-cert, kafka-key: set both or neither"))
	}
	if on := isSet(c.KafkaSASL); on != (c.KafkaUser != "") || on != (c.KafkaPasswordFile != "") {
		errs = append(errs, errors.New("kafka-sasl, kafka-user, kafka-password-file: set all three or none"))
	}
	if isSet(c.KafkaSASL) {
		_, err := kafka.Mechanism(c.KafkaSASL, "", "")
		errs = append(errs, settingError("kafka-sasl", err))
	}
	return errors.Join(errs...)
}

func checkKafkaBroker(address string) error {
	if strings.Contains(address, "://") || strings.Contains(address, "@") { // not quoted: it may contain a password
		return errors.New("want HOST:PORT without a scheme or user; --kafka-tls and --kafka-sasl select the protocol")
	}
	if host, port, err := splitAddress(address); err != nil || host == "" || port == 0 || strings.ContainsAny(host, " \t/") {
		return fmt.Errorf("%q is not HOST:PORT, such as kafka.example.org:9092", address)
	}
	return nil
}

func (c *Config) hasKafkaTLS() bool { return c.KafkaTLS || c.KafkaCA != "" || c.KafkaCert != "" }

func (c *Config) kafkaFiles() []string {
	return slices.DeleteFunc([]string{c.KafkaCA, c.KafkaCert, c.KafkaKey, c.KafkaPasswordFile}, func(path string) bool { return path == "" })
}

func (c *Config) kafkaTarget() kafka.Target {
	return kafka.Target{Brokers: c.KafkaBrokers, Topic: cmp.Or(c.KafkaTopic, defaultKafkaTopic), Compression: c.KafkaCompression, Credentials: c.loadKafkaCredentials}
}

func (c *Config) loadKafkaCredentials() (credentials kafka.Credentials, err error) {
	if c.hasKafkaTLS() {
		credentials.TLS = &tls.Config{MinVersion: tls.VersionTLS12}
		credentials.TLS.RootCAs, err = readRoots(c.KafkaCA)
		if err != nil {
			return credentials, settingError("kafka-ca", err)
		}
	}
	if c.KafkaCert != "" {
		pair, err := bounded.LoadKeyPair(c.KafkaCert, c.KafkaKey)
		if err != nil {
			return credentials, settingError("kafka-cert, kafka-key", err)
		}
		credentials.TLS.Certificates = []tls.Certificate{pair}
	}
	if !isSet(c.KafkaSASL) {
		return credentials, nil
	}
	password, err := readPassword(c.KafkaPasswordFile)
	if err != nil {
		return credentials, settingError("kafka-password-file", err)
	}
	credentials.SASL, err = kafka.Mechanism(c.KafkaSASL, c.KafkaUser, password)
	return credentials, settingError("kafka-sasl", err)
}

// readPassword returns the password in a file. Errors never quote the file.
func readPassword(path string) (string, error) {
	data, err := bounded.ReadFile(path, bounded.MaxKey)
	if err != nil {
		return "", err
	}
	password, isText := text.Secret(data)
	switch {
	case !isText:
		return "", fmt.Errorf("%s is not text: save it as UTF-8, with the password alone", path)
	case password == "":
		return "", fmt.Errorf("%s has no password", path)
	case strings.Contains(password, "\n"):
		return "", fmt.Errorf("%s has several lines: want the password alone", path)
	default:
		return password, nil
	}
}

func (c *Config) kafkaFileError() error {
	if len(c.KafkaBrokers) == 0 || checkKafka(c) != nil || !canPreview(c.kafkaFiles()...) {
		return nil //nolint:nilerr // Check reports the settings
	}
	_, err := c.loadKafkaCredentials()
	return err
}

func (c *Config) kafkaWarnings() []error {
	switch {
	case len(c.KafkaBrokers) == 0 && (c.hasKafkaTLS() || isSet(c.KafkaSASL)):
		return []error{errors.New("kafka-brokers: is empty, so the other Kafka settings have no effect")}
	case c.KafkaSASL == "plain" && !c.hasKafkaTLS():
		return []error{errors.New("kafka-sasl: plain without TLS sends the password unencrypted: set --kafka-tls, or use SCRAM")}
	default:
		return nil
	}
}

// examineKafka checks that the node can connect to the brokers, that the topic exists, and
// that they accept the compression.
func (c *Config) examineKafka(ctx context.Context) []doctor.Result {
	if len(c.KafkaBrokers) == 0 || checkKafka(c) != nil || c.kafkaFileError() != nil { // startupErrors reports those
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, kafkaCheckTimeout)
	defer cancel()
	target := c.kafkaTarget()
	partitions, err := target.Check(ctx)
	if err == nil {
		err = target.Probe(ctx)
	}
	if err == nil {
		return []doctor.Result{{Verdict: doctor.OK, Target: target.Topic, Seen: fmt.Sprintf("the topic exists and its leaders respond (partitions: %d)", partitions)}}
	}
	cause := kafka.Diagnose(err)
	r := doctor.Result{Verdict: doctor.Fault, Target: target.Topic, Seen: cause.Name + ": " + err.Error(), Remedy: cause.Remedy}
	if cause.Name == kafka.UnknownTopic {
		r.Verdict, r.Seen = doctor.Warning, "the topic does not exist; events wait on disk unless the broker creates topics on demand"
	}
	return []doctor.Result{r}
}
