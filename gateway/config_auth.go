package gateway

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/internal/access"
)

// authenticates reports whether any source of authentication is configured.
func (c *Config) authenticates() bool {
	return c.AuthTokenFile != "" || c.AuthKeyFile != "" || c.AuthJWKS != "" || c.AuthWebhook != ""
}

// accessPolicy returns the settings that combine with those of a room.
func (c *Config) accessPolicy() access.Policy {
	return access.Policy{
		MemberProof: c.MemberProof, MaxPublications: c.MaxPublications, MaxViewers: c.MaxViewers,
		AnonymousPerAddress: c.PublicViewersPerAddress, PublicRooms: trimAll[auth.Pattern](c.PublicRooms), TokenLifetime: c.AuthMaxLifetime,
	}
}

// checkAccess validates the settings for JWTs, public rooms, members and origins.
func (c *Config) checkAccess() error {
	errs := []error{c.checkJWTPolicy()}
	for _, rooms := range c.accessPolicy().PublicRooms {
		if !rooms.Valid() {
			errs = append(errs, fmt.Errorf("public-rooms: %q is not a room name or a prefix followed by *", rooms))
		}
	}
	for _, origin := range c.CORSOrigins {
		if origin != "*" && (originOf(origin) == "" || strings.Contains(origin, "*")) {
			errs = append(errs, fmt.Errorf("cors-origins: %q is not an origin such as https://example.org, or *", origin))
		}
	}
	if !validProof(c.MemberProof) {
		errs = append(errs, errors.New("member-proof: want token or name"))
	}
	if c.PublicViewersPerAddress < 0 {
		errs = append(errs, errors.New("public-viewers-per-address: must not be negative"))
	}
	return errors.Join(errs...)
}

func validProof(s string) bool { return s == "" || s == access.ProofName || s == access.ProofToken }

// authServices holds the clients of external authentication services. A field is nil if
// its service is not configured.
type authServices struct {
	jwks *auth.JWKS
	hook *auth.Webhook
}

// openAuthServices creates the configured clients. The caller must close the result.
func openAuthServices(cfg *Config, log *slog.Logger) (s authServices, err error) {
	if cfg.AuthWebhook != "" {
		secrets, err := loadAuthWebhookSecrets(cfg)
		if err != nil {
			return s, err
		}
		if s.hook, err = auth.NewWebhook(auth.WebhookConfig{
			URL: cfg.AuthWebhook, Secrets: secrets, FailOpen: cfg.AuthWebhookFailOpen, Log: log,
		}); err != nil {
			return s, fmt.Errorf("auth-webhook: %w", err)
		}
	}
	if cfg.AuthJWKS != "" {
		// Keys are fetched until close is called, independently of any request.
		s.jwks, err = auth.NewJWKS(context.Background(), auth.JWKSConfig{URL: cfg.AuthJWKS, Policy: cfg.jwtPolicy(), Log: log}) //nolint:forbidigo // as above
		if err != nil {
			return s, errors.Join(fmt.Errorf("auth-jwks: %w", err), s.close())
		}
	}
	return s, nil
}

func (s authServices) close() (err error) {
	if s.jwks != nil {
		err = s.jwks.Close()
	}
	if s.hook != nil {
		err = errors.Join(err, s.hook.Close())
	}
	return err
}

// newVerifiers reads the key files that the settings name.
func (g *Gateway) newVerifiers(cfg *Config) (*access.Verifiers, error) {
	out := &access.Verifiers{}
	var verifiers []auth.Verifier // local ones first
	if cfg.AuthTokenFile != "" {
		tokens, err := loadTokens(cfg.AuthTokenFile)
		if err != nil {
			return nil, fmt.Errorf("auth-token-file: %w", err)
		}
		verifiers, out.Static = append(verifiers, tokens), tokens
	}
	if cfg.AuthKeyFile != "" {
		keys, err := loadKeys(cfg.AuthKeyFile)
		if err != nil {
			return nil, fmt.Errorf("auth-key-file: %w", err)
		}
		if keys.HasPrivate() {
			g.log.Warn("auth-key-file holds a private key; give nodes only the public key, so that a stolen file cannot sign tokens",
				"file", cfg.AuthKeyFile, "do", "openssl pkey -in FILE -pubout")
		}
		verifiers = append(verifiers, keys.WithPolicy(cfg.jwtPolicy()))
	}
	if g.services.jwks != nil {
		verifiers = append(verifiers, g.services.jwks)
	}
	if g.services.hook != nil {
		verifiers = append(verifiers, g.services.hook)
	}
	if len(verifiers) > 0 {
		out.All = auth.Chain(verifiers...)
	}
	return out, nil
}
