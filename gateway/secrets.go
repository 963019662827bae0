package gateway

import (
	"bytes"
	"crypto/tls"
	"fmt"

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
