package gateway

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/node/events"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/internal/base/bounded"
)

func (c *Config) checkWebhooks() error {
	var errs []error
	for i, text := range c.WebhookURL {
		errs = append(errs, settingError("webhook-url", webhook.CheckURL(text)))
		if slices.Contains(c.WebhookURL[:i], text) {
			errs = append(errs, errors.New("webhook-url: an endpoint is listed twice"))
		}
	}
	for _, name := range c.WebhookEvents {
		if !slices.Contains(webhook.KnownTypes(), events.Type(name)) {
			errs = append(errs, fmt.Errorf("webhook-events: %q is not the type of an event", name))
		}
	}
	// Zero is the default, for programs that fill in a Config themselves.
	if d := c.WebhookTimeout; d != 0 && (d < time.Second || d > time.Minute) {
		errs = append(errs, errors.New("webhook-timeout: want 1s to 1m"))
	}
	if d := c.WebhookMaxWait; d != 0 && (d < time.Second || d > 24*time.Hour) {
		errs = append(errs, errors.New("webhook-max-wait: want 1s to 24h"))
	}
	if c.WebhookTries < 0 {
		errs = append(errs, errors.New("webhook-tries: must be positive"))
	}
	if c.WebhookMaxAge <= 0 {
		errs = append(errs, errors.New("webhook-max-age: must be positive"))
	}
	return errors.Join(append(errs, c.checkWebhookSecrets())...)
}

// openWebhooks opens the outbox. It returns nil if no endpoint is configured.
func openWebhooks(cfg *Config, recordings *recordingSpace, log *slog.Logger) (*webhook.Outbox, error) {
	if len(cfg.WebhookURL) == 0 {
		return nil, nil
	}
	secrets, err := loadWebhookSecrets(cfg)
	if err != nil {
		return nil, err
	}
	out := webhook.DefaultConfig()
	out.Env = cfg.Env
	out.Path, out.URLs, out.EndpointSecrets, out.MaxAge, out.Log = filepath.Join(cfg.Data, "webhooks.db"), cfg.WebhookURL, secrets, cfg.WebhookMaxAge, log
	out.SharedSpace = recordings.left
	out.Timeout, out.Tries, out.MaxWait = cmp.Or(cfg.WebhookTimeout, out.Timeout), cmp.Or(cfg.WebhookTries, out.Tries), cmp.Or(cfg.WebhookMaxWait, out.MaxWait)
	for _, name := range cfg.WebhookEvents {
		out.Types = append(out.Types, events.Type(name))
	}
	for _, text := range cfg.WebhookURL {
		if u, err := url.Parse(text); err == nil && u.Scheme == "http" && !httpx.IsLoopback(u.Hostname()) {
			log.Warn("a webhook uses plain HTTP: room events are sent unencrypted", "host", u.Host)
		}
	}
	return webhook.Open(out)
}

// splitEndpointSecret splits URL=FILE at the last "=", because the URL's query may
// contain others.
func splitEndpointSecret(entry string) (url, file string) {
	i := strings.LastIndexByte(entry, '=')
	return strings.TrimSpace(entry[:max(i, 0)]), strings.TrimSpace(entry[i+1:])
}

// matchesEndpoint reports whether url is the endpoint's URL, with or without its query.
func matchesEndpoint(url, endpoint string) bool {
	return url == endpoint || strings.HasPrefix(endpoint, url+"?")
}

// secretFilesFor returns the files that --webhook-endpoint-secrets names for an endpoint.
func (c *Config) secretFilesFor(endpoint string) (files []string) {
	for _, entry := range c.WebhookEndpointSecrets {
		if url, file := splitEndpointSecret(entry); matchesEndpoint(url, endpoint) {
			files = append(files, file)
		}
	}
	return files
}

// endpointSecretFiles returns all files of --webhook-endpoint-secrets.
func (c *Config) endpointSecretFiles() (files []string) {
	for _, entry := range c.WebhookEndpointSecrets {
		_, file := splitEndpointSecret(entry)
		files = append(files, file)
	}
	return files
}

// checkWebhookSecrets checks that each endpoint has exactly one file of secrets.
// Errors name positions, because a URL may hold a secret.
func (c *Config) checkWebhookSecrets() error {
	for i, entry := range c.WebhookEndpointSecrets {
		url, file := splitEndpointSecret(entry)
		if file == "" || !slices.ContainsFunc(c.WebhookURL, func(endpoint string) bool { return matchesEndpoint(url, endpoint) }) {
			return fmt.Errorf("webhook-endpoint-secrets: entry %d is not URL=FILE with a URL of webhook-url", i+1)
		}
	}
	for i, endpoint := range c.WebhookURL {
		switch own := len(c.secretFilesFor(endpoint)); {
		case own > 1:
			return fmt.Errorf("webhook-endpoint-secrets: several entries name endpoint %d of webhook-url", i+1)
		case own == 0 && c.WebhookSecretFile == "":
			return fmt.Errorf("webhook-url: requires webhook-secret-file, or an entry of webhook-endpoint-secrets for endpoint %d", i+1)
		}
	}
	return nil
}

// loadWebhookSecrets returns the secrets of each endpoint, by URL.
func loadWebhookSecrets(cfg *Config) (map[string][]webhook.Secret, error) {
	var shared []webhook.Secret
	var err error
	if cfg.WebhookSecretFile != "" {
		if shared, err = readWebhookSecrets(cfg.WebhookSecretFile); err != nil {
			return nil, settingError("webhook-secret-file", err)
		}
	}
	secrets := map[string][]webhook.Secret{}
	for _, endpoint := range cfg.WebhookURL {
		secrets[endpoint] = shared
		for _, file := range cfg.secretFilesFor(endpoint) {
			secrets[endpoint], err = readWebhookSecrets(file)
			if err != nil {
				return nil, settingError("webhook-endpoint-secrets", err)
			}
		}
	}
	return secrets, nil
}

func readWebhookSecrets(path string) ([]webhook.Secret, error) {
	text, err := bounded.ReadFile(path, bounded.MaxList)
	if err != nil {
		return nil, err
	}
	secrets, err := webhook.ParseSecrets(bytes.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return secrets, nil
}
