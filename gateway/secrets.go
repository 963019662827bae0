package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/events/webhook"
	"github.com/sluicemedia/sluice/internal/analytics"
	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/node/access"
	"github.com/sluicemedia/sluice/internal/node/iceserver"
)

// secrets holds the keys, tokens, certificate, ICE servers and countries that a reload
// replaces, and the clients of external authentication services.
type secrets struct {
	verifiers  atomic.Pointer[access.Verifiers]
	cert       atomic.Pointer[tls.Certificate] // of --tls-cert
	iceServers atomic.Pointer[[]iceserver.Server]
	countries  analytics.Countries

	// These are nil if they are not configured.
	jwks        *auth.JWKS
	authWebhook *auth.Webhook
	webhooks    *webhook.Outbox // receives new secrets, but is not owned

	log      *slog.Logger
	warnings []error // logged by the previous load
}

// openSecrets reads the configured files. The caller must close the result.
func openSecrets(ctx context.Context, cfg *Config, log *slog.Logger) (*secrets, error) {
	s := &secrets{log: log}
	err := s.openAuthServices(ctx, cfg)
	if err == nil {
		err = errors.Join(s.load(cfg), loadCountries(&s.countries, cfg))
	}
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

func (s *secrets) openAuthServices(ctx context.Context, cfg *Config) (err error) {
	if cfg.AuthWebhook != "" {
		keys, err := loadAuthWebhookSecrets(cfg)
		if err != nil {
			return err
		}
		s.authWebhook, err = auth.NewWebhook(auth.WebhookConfig{URL: cfg.AuthWebhook, Secrets: keys, FailOpen: cfg.AuthWebhookFailOpen, Transport: cfg.Env.Transport(), Log: s.log})
		if err != nil {
			return settingError("auth-webhook", err)
		}
	}
	if cfg.AuthJWKS != "" {
		s.jwks, err = auth.NewJWKS(ctx, auth.JWKSConfig{URL: cfg.AuthJWKS, Policy: cfg.jwtPolicy(), Transport: cfg.Env.Transport(), Log: s.log})
	}
	return settingError("auth-jwks", err)
}

func (s *secrets) close() (err error) {
	if s.jwks != nil {
		err = s.jwks.Close()
	}
	if s.authWebhook != nil {
		err = errors.Join(err, s.authWebhook.Close())
	}
	return err
}

func (s *secrets) externalICEServers() []iceserver.Server { return *s.iceServers.Load() }

// load reads and installs the files that cfg names. It installs nothing unless all of
// them are valid. Calls must not overlap.
func (s *secrets) load(cfg *Config) error {
	verifiers, err := s.newVerifiers(cfg)
	if err != nil {
		return err
	}
	var cert *tls.Certificate
	if cfg.TLSCert != "" {
		pair, err := bounded.LoadKeyPair(cfg.TLSCert, cfg.TLSKey)
		if err != nil {
			return settingError("tls-cert, tls-key", err)
		}
		cert = &pair
	}
	servers, _, err := iceserver.Load(cfg.ICEServersFile)
	if err != nil {
		return settingError("ice-servers-file", err)
	}
	webhookSecrets, err := loadWebhookSecrets(cfg)
	if err != nil {
		return err
	}
	if s.authWebhook != nil {
		keys, err := loadAuthWebhookSecrets(cfg)
		if err != nil {
			return err
		}
		s.authWebhook.SetSecrets(keys)
	}
	s.verifiers.Store(verifiers)
	s.iceServers.Store(&servers)
	if s.webhooks != nil && len(webhookSecrets) > 0 {
		s.webhooks.SetEndpointSecrets(webhookSecrets)
	}
	s.cert.Store(cert)
	s.logNewWarnings(cfg.inputWarnings())
	return nil
}

// logNewWarnings logs each warning once, however often the files are reloaded.
func (s *secrets) logNewWarnings(warnings []error) {
	for _, w := range warnings {
		if !slices.ContainsFunc(s.warnings, func(old error) bool { return old.Error() == w.Error() }) {
			s.log.Warn("check the configuration", "problem", w)
		}
	}
	s.warnings = warnings
}

// newVerifiers reads the key files that the settings name.
func (s *secrets) newVerifiers(cfg *Config) (*access.Verifiers, error) {
	out := &access.Verifiers{}
	var verifiers []auth.Verifier // local ones first
	if cfg.AuthTokenFile != "" {
		tokens, err := loadTokens(cfg.AuthTokenFile)
		if err != nil {
			return nil, settingError("auth-token-file", err)
		}
		verifiers, out.Static = append(verifiers, tokens), tokens
	}
	if cfg.AuthKeyFile != "" {
		keys, err := loadKeys(cfg.AuthKeyFile)
		if err != nil {
			return nil, settingError("auth-key-file", err)
		}
		if keys.HasPrivate() {
			s.log.Warn("auth-key-file holds a private key; give nodes only the public key, so that a stolen file cannot sign tokens",
				"file", cfg.AuthKeyFile, "do", "openssl pkey -in FILE -pubout")
		}
		verifiers = append(verifiers, keys.WithPolicy(cfg.jwtPolicy()))
	}
	if s.jwks != nil {
		verifiers = append(verifiers, s.jwks)
	}
	if s.authWebhook != nil {
		verifiers = append(verifiers, s.authWebhook)
	}
	if len(verifiers) > 0 {
		out.All = auth.Chain(verifiers...)
	}
	return out, nil
}
