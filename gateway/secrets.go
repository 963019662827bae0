package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/gateway/internal/analytics"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/iceserver"
	"github.com/sluicemedia/sluice/gateway/internal/room/webhook"
	"github.com/sluicemedia/sluice/internal/base/bounded"
)

// secrets holds the keys, tokens, certificate, ICE servers and countries that a reload
// replaces, and the clients of external authentication services.
type secrets struct {
	verifiers   atomic.Pointer[access.Verifiers]
	cert        atomic.Pointer[tls.Certificate] // of --tls-cert
	iceServers  atomic.Pointer[[]iceserver.Server]
	countries   analytics.Countries
	keysChanged chan struct{} // see access.Config

	// These are nil if they are not configured.
	jwks        *auth.JWKS
	authWebhook *auth.Webhook
	webhooks    *webhook.Outbox // receives new secrets, but is not owned

	files    secretFiles // in effect
	log      *slog.Logger
	warnings []error // logged by the previous load
}

// secretFiles holds the contents of the files that a reload reads. Those of an unset file are zero.
type secretFiles struct {
	tokens      *auth.Tokens
	keys        *auth.Keys
	cert        *tls.Certificate
	iceServers  []iceserver.Server
	webhook     map[string][]webhook.Secret
	authWebhook [][]byte
}

// openSecrets reads the configured files. The caller must close the result.
func openSecrets(ctx context.Context, cfg *Config, log *slog.Logger) (*secrets, error) {
	s := &secrets{log: log, keysChanged: make(chan struct{}, 1)}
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
		s.jwks, err = auth.NewJWKS(ctx, auth.JWKSConfig{URL: cfg.AuthJWKS, Policy: cfg.jwtPolicy(), Transport: cfg.Env.Transport(), Log: s.log, OnChange: s.signalKeys})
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
	var files secretFiles
	if cfg.AuthKeyFile != "" {
		files.keys = s.files.keys // for read to compare with
	}
	if err := files.read(cfg, s.log); err != nil {
		return err
	}
	s.install(files, cfg)
	return nil
}

// refresh is load for the configuration in effect. It installs each file that is valid, and
// keeps the previous contents of the others.
func (s *secrets) refresh(cfg *Config) error {
	files := s.files
	err := files.read(cfg, s.log)
	s.install(files, cfg)
	return err
}

func (s *secrets) install(files secretFiles, cfg *Config) {
	s.files = files
	if s.authWebhook != nil {
		s.authWebhook.SetSecrets(files.authWebhook)
	}
	s.verifiers.Store(s.newVerifiers().Succeed(s.verifiers.Load()))
	s.signalKeys()
	s.iceServers.Store(&files.iceServers)
	if s.webhooks != nil && len(files.webhook) > 0 {
		s.webhooks.SetEndpointSecrets(files.webhook)
	}
	s.cert.Store(files.cert)
	s.logNewWarnings(cfg.inputWarnings())
}

func (s *secrets) signalKeys() {
	select {
	case s.keysChanged <- struct{}{}:
	default: // a signal is already pending
	}
}

// read replaces the contents of each valid file that cfg names, and returns the errors of the others.
func (f *secretFiles) read(cfg *Config, log *slog.Logger) error {
	var errs []error
	isValid := func(err error) bool {
		errs = append(errs, err)
		return err == nil
	}
	if cfg.AuthTokenFile != "" {
		if tokens, err := loadTokens(cfg.AuthTokenFile); isValid(settingError("auth-token-file", err)) {
			f.tokens = tokens
		}
	}
	if cfg.AuthKeyFile != "" {
		if keys, err := loadKeys(cfg.AuthKeyFile, f.keys); isValid(settingError("auth-key-file", err)) {
			if keys.HasPrivate() {
				log.Warn("auth-key-file holds a private key; give nodes only the public key, so that a stolen file cannot sign tokens",
					"file", cfg.AuthKeyFile, "do", "openssl pkey -in FILE -pubout")
			}
			f.keys = keys.WithPolicy(cfg.jwtPolicy())
		}
	}
	if cfg.TLSCert != "" {
		if pair, err := bounded.LoadKeyPair(cfg.TLSCert, cfg.TLSKey); isValid(settingError("tls-cert, tls-key", err)) {
			f.cert = &pair
		}
	}
	if servers, _, err := iceserver.Load(cfg.ICEServersFile); isValid(settingError("ice-servers-file", err)) {
		f.iceServers = servers
	}
	if byURL, err := loadWebhookSecrets(cfg); isValid(err) {
		f.webhook = byURL
	}
	if cfg.AuthWebhook != "" {
		if keys, err := loadAuthWebhookSecrets(cfg); isValid(err) {
			f.authWebhook = keys
		}
	}
	return errors.Join(errs...)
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

// newVerifiers combines the installed key files with the authentication services.
func (s *secrets) newVerifiers() *access.Verifiers {
	out := &access.Verifiers{Keys: s.files.keys, KeySet: s.jwks}
	var verifiers []auth.Verifier // local ones first
	if tokens := s.files.tokens; tokens != nil {
		verifiers, out.Static = append(verifiers, tokens), tokens
	}
	if s.files.keys != nil {
		verifiers = append(verifiers, s.files.keys)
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
	return out
}
