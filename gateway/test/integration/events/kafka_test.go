//go:build e2e

package events_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// startSecureKafka starts a broker that requires a client certificate and SASL, and returns
// settings that it accepts. Each mechanism has a user of the same name.
func startSecureKafka(t *testing.T) (*kfake.Cluster, func(*gateway.Config)) {
	t.Helper()
	dir := t.TempDir()
	cert, key := filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	fixture.WriteCertificate(t, cert, key, "127.0.0.1")
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	clients := x509.NewCertPool()
	clients.AddCert(pair.Leaf)
	const password = "two wörds#1"
	broker := fixture.StartKafka(t, kfake.EnableSASL(), kfake.Superuser("PLAIN", "plain", password),
		kfake.Superuser("SCRAM-SHA-256", "scram-sha-256", password), kfake.Superuser("SCRAM-SHA-512", "scram-sha-512", password),
		kfake.TLS(&tls.Config{Certificates: []tls.Certificate{pair}, ClientCAs: clients, ClientAuth: tls.RequireAndVerifyClientCert}))
	passwordFile := filepath.Join(dir, "password")
	fixture.WriteFile(t, passwordFile, "\ufeff# for Kafka\r\n\""+password+"\"\r\n")
	return broker, func(c *gateway.Config) {
		c.KafkaBrokers, c.KafkaCA, c.KafkaCert, c.KafkaKey = broker.ListenAddrs(), cert, cert, key
		c.KafkaSASL, c.KafkaUser, c.KafkaPasswordFile = "plain", "plain", passwordFile
	}
}

func kafkaConfig(t *testing.T, options ...func(*gateway.Config)) *gateway.Config {
	t.Helper()
	cfg, err := gateway.DefaultConfig()
	if err != nil {
		t.Fatal(err)
	}
	for _, set := range options {
		set(&cfg)
	}
	return &cfg
}

func TestKafkaDoctor(t *testing.T) {
	t.Parallel()
	_, secure := startSecureKafka(t)
	for _, c := range []struct {
		name, want string
		set        func(*gateway.Config)
	}{
		{"PLAIN", "ok: ", func(*gateway.Config) {}},
		{"SCRAM-SHA-256", "ok: ", func(c *gateway.Config) { c.KafkaSASL, c.KafkaUser = "scram-sha-256", "scram-sha-256" }},
		{"SCRAM-SHA-512", "ok: ", func(c *gateway.Config) { c.KafkaSASL, c.KafkaUser = "scram-sha-512", "scram-sha-512" }},
		{"missing topic", "warning: the topic does not exist", func(c *gateway.Config) { c.KafkaTopic = "other" }},
		{"system roots", "fault: TLS: ", func(c *gateway.Config) { c.KafkaCA = "" }},
		{"no client certificate", "fault: ", func(c *gateway.Config) { c.KafkaCert, c.KafkaKey = "", "" }},
		{"no TLS", "fault: ", func(c *gateway.Config) { c.KafkaCA, c.KafkaCert, c.KafkaKey = "", "", "" }},
		{"unknown user", "fault: connection closed", func(c *gateway.Config) { c.KafkaUser = "nobody" }},
	} {
		results := kafkaConfig(t, secure, c.set).Examined(t.Context()).Kafka(t.Context())
		t.Log(c.name, results)
		if len(results) != 1 || !strings.HasPrefix(string(results[0].Verdict)+": "+results[0].Seen, c.want) {
			t.Errorf("%s: got %+v, want %q", c.name, results, c.want)
		}
	}
}

// A node with an outdated password keeps its events, and sends them once the file is
// corrected.
func TestKafkaPasswordIsReadAgain(t *testing.T) {
	t.Parallel()
	broker, secure := startSecureKafka(t)
	passwordFile := filepath.Join(t.TempDir(), "password")
	fixture.WriteFile(t, passwordFile, "outdated")
	n := gatewaytest.Start(t, secure, func(c *gateway.Config) { c.KafkaPasswordFile = passwordFile })
	n.WaitReady(t)
	gatewaytest.Publish(t, n.URL(), "demo", 10, gatewaytest.Codecs()[0]).Close(t)
	if got := fixture.KafkaRecordCount(broker); got != 0 {
		t.Fatalf("got %d records with the wrong password", got)
	}
	fixture.WriteFile(t, passwordFile, "two wörds#1\n")
	testwait.Eventually(t, "the session's start and summary arrive", func() bool { return fixture.KafkaRecordCount(broker) >= 2 })
}

func TestKafkaSettings(t *testing.T) {
	t.Parallel()
	login := func(content string) func(*gateway.Config) {
		path := filepath.Join(t.TempDir(), "password")
		fixture.WriteFile(t, path, content)
		return func(c *gateway.Config) { c.KafkaSASL, c.KafkaUser, c.KafkaPasswordFile = "plain", "sluice", path }
	}
	for want, set := range map[string]func(*gateway.Config){
		"without a scheme":           func(c *gateway.Config) { c.KafkaBrokers = []string{"SASL_SSL://u:secret@127.0.0.1:9092"} },
		`"localhost" is not HOST`:    func(c *gateway.Config) { c.KafkaBrokers = []string{"localhost"} },
		"kafka-topic: want 1 to 249": func(c *gateway.Config) { c.KafkaTopic = "a/b" },
		"at least 1MiB":              func(c *gateway.Config) { c.KafkaOutboxSize = 100 },
		"unknown compression":        func(c *gateway.Config) { c.KafkaCompression = "brotli" },
		"both or neither":            func(c *gateway.Config) { c.KafkaCert = "cert.pem" },
		"all three or none":          func(c *gateway.Config) { c.KafkaUser = "sluice" },
		"kafka-ca: open":             func(c *gateway.Config) { c.KafkaCA = filepath.Join(t.TempDir(), "absent.pem") },
		"have no effect":             func(c *gateway.Config) { c.KafkaBrokers, c.KafkaTLS = nil, true },
		"has no password":            login("\n"),
		"has several lines":          login("sluice\nsecret\n"),
		"password unencrypted":       login("secret\n"),
	} {
		cfg := kafkaConfig(t, func(c *gateway.Config) { c.KafkaBrokers = []string{"127.0.0.1:9092"} }, set)
		warnings, refusals := cfg.Preflight(t.Context())
		if err := errors.Join(append(warnings, refusals...)...); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("got %v, want %q and no password", err, want)
		}
	}
}
