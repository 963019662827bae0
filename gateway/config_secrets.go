package gateway

import (
	"bytes"
	"crypto/x509"
	"fmt"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/internal/base/bounded"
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

// loadKeys reads a file of signing keys. current holds those in effect, and may be nil.
func loadKeys(path string, current *auth.Keys) (*auth.Keys, error) {
	text, err := bounded.ReadFile(path, bounded.MaxKey)
	if err != nil {
		return nil, err
	}
	if current != nil && len(bytes.TrimSpace(text)) == 0 { // emptying the file withdraws its keys
		return &auth.Keys{}, nil
	}
	keys, err := auth.ParseKeys(text)
	if err == nil {
		err = current.CheckSuccessor(keys, text)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return keys, nil
}

// loadRoots reads --acme-ca. Without a path it returns nil, which selects the system's roots.
func loadRoots(path string) (*x509.CertPool, error) {
	roots, err := readRoots(path)
	return roots, settingError("acme-ca", err)
}

// readRoots returns the certificates in a PEM file, or nil if path is empty.
func readRoots(path string) (*x509.CertPool, error) {
	if path == "" {
		return nil, nil
	}
	text, err := bounded.ReadPEM(path)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s has no PEM certificate", path)
	}
	return roots, nil
}
