package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster/link"
	"github.com/sluicemedia/sluice/gateway/internal/analytics"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/iceserver"
	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/base/flagvalue"
	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

// Preflight reads the files that the configuration names, as [New] does, but writes
// nothing and does not use the network. Any of the refusals would make New fail; the
// warnings would not. If the settings rely on ffmpeg, Preflight tries its encoder.
func (c *Config) Preflight(ctx context.Context) (warnings, refusals []error) {
	err, doubts := c.Check(), c.inputWarnings()
	if err == nil { // the rest relies on valid settings
		doubts = append(doubts, c.ffmpegWarnings(ctx)...)
		err = errors.Join(c.checkInputs(ctx), c.CheckSecured())
	}
	return flattenErrors(c.Explain(errors.Join(doubts...))), flattenErrors(c.Explain(err))
}

// checkInputs returns the errors that New would find in the files, tools and interfaces
// that a valid configuration names.
func (c *Config) checkInputs(ctx context.Context) error {
	return errors.Join(append(c.fileErrors(), c.checkCertificates(), c.checkAuthURLs(ctx), c.checkRecordingTools(),
		c.checkParquetStore(), c.checkIdentityFiles(), c.checkInterfaces(), settingError("data", checkDirectory(c.Data)))...)
}

// canPreview reports whether all paths are set and none is a pipe, which can be read only once.
func canPreview(paths ...string) bool {
	return !slices.ContainsFunc(paths, func(path string) bool {
		info, err := os.Stat(path)
		return path == "" || err == nil && info.Mode()&fs.ModeNamedPipe != 0
	})
}

// fileErrors loads the token, key, secret, country and ICE server files and returns
// their errors.
func (c *Config) fileErrors() []error {
	errs := flattenErrors(c.kafkaFileError())
	try := func(path string, load func() error) {
		if canPreview(path) {
			errs = append(errs, flattenErrors(load())...)
		}
	}
	try(c.AuthTokenFile, func() error { _, err := loadTokens(c.AuthTokenFile); return settingError("auth-token-file", err) })
	try(c.SRTPassphraseFile, func() error { _, err := c.srtPassphrase(); return err })
	try(c.BrandLogo, func() error { _, err := c.loadLogo(); return err })
	try(c.SecretKeyFile, func() error { _, err := c.secretKey(); return err })
	try(c.AuthKeyFile, func() error { _, err := loadKeys(c.AuthKeyFile, nil); return settingError("auth-key-file", err) })
	try(c.ICEServersFile, func() error {
		_, _, err := iceserver.Load(c.ICEServersFile)
		return settingError("ice-servers-file", err)
	})
	try(c.AnalyticsCountries, func() error { return loadCountries(&analytics.Countries{}, c) })
	try(c.AuthWebhookSecretFile, func() error { _, err := loadAuthWebhookSecrets(c); return err })
	try(cmp.Or(append(c.endpointSecretFiles(), c.WebhookSecretFile)...), func() error { _, err := loadWebhookSecrets(c); return err })
	return errs
}

func (c *Config) checkCertificates() error {
	var pairErr, rootsErr error
	if canPreview(c.TLSCert, c.TLSKey) {
		_, pairErr = bounded.LoadKeyPair(c.TLSCert, c.TLSKey)
	}
	if canPreview(c.ACMECA) {
		_, rootsErr = loadRoots(c.ACMECA)
	}
	return errors.Join(settingError("tls-cert, tls-key", pairErr), rootsErr)
}

// checkAuthURLs creates the clients of the authentication services, which validate their URLs.
func (c *Config) checkAuthURLs(ctx context.Context) error {
	var hookErr, jwksErr error
	if c.AuthWebhook != "" {
		var hook *auth.Webhook
		unused := make([]byte, 32) // fileErrors checks the real secrets
		hook, hookErr = auth.NewWebhook(auth.WebhookConfig{URL: c.AuthWebhook, Secrets: [][]byte{unused}})
		if hookErr == nil {
			hookErr = hook.Close()
		}
	}
	if c.AuthJWKS != "" {
		ctx, cancel := context.WithCancel(ctx)
		cancel() // so that nothing is fetched
		var jwks *auth.JWKS
		jwks, jwksErr = auth.NewJWKS(ctx, auth.JWKSConfig{URL: c.AuthJWKS})
		if jwksErr == nil {
			jwksErr = jwks.Close()
		}
	}
	return errors.Join(settingError("auth-webhook", hookErr), settingError("auth-jwks", jwksErr))
}

func (c *Config) checkRecordingTools() error {
	var ffmpegErr, storeErr error
	if isSet(c.RecordFFmpeg) {
		_, ffmpegErr = exec.LookPath(c.RecordFFmpeg)
	}
	if c.RecordStore != "" && (c.RecordStoreCA == "" || canPreview(c.RecordStoreCA)) {
		var s *objectstore.Store
		s, storeErr = objectstore.Open(c.recordStore())
		if storeErr == nil {
			s.Close()
		}
	}
	return errors.Join(settingError("record-ffmpeg", ffmpegErr), settingError("record-store", storeErr))
}

func (c *Config) checkIdentityFiles() error {
	if !c.isClustered() {
		return nil
	}
	files := slices.DeleteFunc([]string{c.ClusterCA, c.ClusterCert, c.ClusterKey, c.ClusterTokenFile}, func(path string) bool { return path == "" })
	if host, _, _ := splitAddress(c.Cluster); len(files) == 0 && !httpx.IsLoopback(host) {
		return fmt.Errorf("cluster: %s can be reached from other machines: %w", c.Cluster, link.ErrPlain)
	}
	if !canPreview(files...) {
		return nil
	}
	identity := c.identity()
	if identity.Node == "" {
		storedID, _ := bounded.ReadToken(filepath.Join(c.Data, "node-id")) // the first start creates it
		identity.Node = cmp.Or(storedID, "unnamed")
	}
	return identity.CheckFiles()
}

// checkInterfaces verifies that --interfaces matches an interface, if it determines the
// advertised addresses.
func (c *Config) checkInterfaces() error {
	host, _, _ := splitAddress(c.Media)
	if host == "" {
		host, _, _ = splitAddress(c.HTTP)
	}
	if ip, _ := netip.ParseAddr(host); len(c.Advertise) > 0 || host != "" && !ip.IsUnspecified() {
		return nil
	}
	_, err := c.interfaceAddrs()
	return err
}

// checkDirectory returns an error if path or one of its parents exists and is not a
// directory.
func checkDirectory(path string) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err == nil && !info.IsDir():
		return fmt.Errorf("%s is not a directory", path)
	default:
		return err
	}
}

// inputWarnings lists input that is accepted but may not mean what was intended.
// Files that cannot be loaded give no warning: fileErrors reports them.
func (c *Config) inputWarnings() []error {
	warnings := c.kafkaWarnings()
	warn := func(name, value, problem string) {
		warnings = append(warnings, fmt.Errorf("%s: %s: %s", name, value, problem))
	}
	for _, o := range options() {
		value, _ := o.value(c).(string)
		if flagvalue.IsPath(o.placeholder) && flagvalue.IsUnexpanded(value) {
			warn(o.name, value, "the path is used as written, not in the home directory: move it, or write "+absolute(value))
		}
		if strings.ContainsRune(fmt.Sprint(o.value(c)), utf8.RuneError) {
			warnings = append(warnings, fmt.Errorf("%s: the value is not valid UTF-8: save the configuration as UTF-8", o.name))
		}
	}
	if statRegular(c.AuthTokenFile) != nil {
		if tokens, err := loadTokens(c.AuthTokenFile); err == nil && tokens.Len() == 0 {
			warn("auth-token-file", c.AuthTokenFile, "the file has no keys, so it admits no client")
		}
	}
	if statRegular(c.AuthKeyFile) != nil {
		if keys, err := loadKeys(c.AuthKeyFile, nil); err == nil && keys.Warning() != "" {
			warn("auth-key-file", c.AuthKeyFile, keys.Warning())
		}
	}
	if statRegular(c.ICEServersFile) != nil {
		_, problems, _ := iceserver.Load(c.ICEServersFile)
		for _, problem := range problems {
			warn("ice-servers-file", c.ICEServersFile, problem)
		}
	}
	return warnings
}
