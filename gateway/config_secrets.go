package gateway

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/events/webhook"
	"github.com/sluicemedia/sluice/internal/bounded"
)

// loadAuthWebhookSecrets reads the secrets that sign requests to --auth-webhook.
func loadAuthWebhookSecrets(cfg *Config) ([][]byte, error) {
	text, err := bounded.ReadFile(cfg.AuthWebhookSecretFile, bounded.MaxList)
	if err != nil {
		return nil, fmt.Errorf("auth-webhook-secret-file: %w", err)
	}
	lines, err := webhook.ParseSecrets(bytes.NewReader(text))
	secrets := make([][]byte, 0, len(lines))
	for _, secret := range lines {
		secrets = append(secrets, secret)
	}
	if err == nil {
		err = auth.CheckWebhookSecrets(secrets)
	}
	if err != nil {
		return nil, fmt.Errorf("auth-webhook-secret-file: %s: %w", cfg.AuthWebhookSecretFile, err)
	}
	return secrets, nil
}

func loadTokens(path string) (*auth.Tokens, error) {
	text, err := bounded.ReadFile(path, bounded.MaxList)
	if err != nil {
		return nil, err
	}
	tokens, err := auth.ParseTokens(bytes.NewReader(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return tokens, nil
}

func loadKeys(path string) (*auth.Keys, error) {
	text, err := bounded.ReadFile(path, bounded.MaxKey)
	if err != nil {
		return nil, err
	}
	keys, err := auth.ParseKeys(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return keys, nil
}

// loadFiles loads and installs the tokens, keys, certificate, ICE servers and webhook
// secrets. It installs nothing unless all of them load.
func (g *Gateway) loadFiles(cfg *Config) error {
	verifiers, err := g.newVerifiers(cfg)
	if err != nil {
		return err
	}
	var cert *tls.Certificate
	if cfg.TLSCert != "" {
		pair, err := bounded.LoadKeyPair(cfg.TLSCert, cfg.TLSKey)
		if err != nil {
			return fmt.Errorf("tls-cert, tls-key: %w", err)
		}
		cert = &pair
	}
	servers, _, err := loadICEServers(cfg.ICEServersFile)
	if err != nil {
		return err
	}
	secrets, err := loadWebhookSecrets(cfg)
	if err != nil {
		return err
	}
	if g.services.hook != nil {
		secrets, err := loadAuthWebhookSecrets(cfg)
		if err != nil {
			return err
		}
		g.services.hook.SetSecrets(secrets)
	}
	g.verifiers.Store(verifiers)
	g.iceServers.Store(&servers)
	if g.webhooks != nil && len(secrets) > 0 {
		g.webhooks.SetEndpointSecrets(secrets)
	}
	g.cert.Store(cert)
	g.logInputWarnings(cfg)
	return nil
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
			if secrets[endpoint], err = readWebhookSecrets(file); err != nil {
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
