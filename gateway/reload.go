package gateway

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"reflect"
	"slices"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/api/listener"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/gateway/internal/room/drain"
	"github.com/sluicemedia/sluice/internal/base/flagvalue"
)

// reloader reloads the configuration on a signal or when one of its files changes. Only
// the goroutine that calls run uses it.
type reloader struct {
	load    func() (Config, error)
	signals <-chan os.Signal
	loaded  Config  // as last read, including settings that await a restart
	applied Config  // in effect
	started *Config // at the node's start
	files   fileWatcher
	secrets *secrets
	certs   *listener.Certificates
	drainer *drain.Drainer
	dialer  *dial.Dialer
	report  func(*reloadResult)
	log     *slog.Logger
}

// reloadResult is what the API tells the operator about a reload.
type reloadResult struct {
	dialAllow []string // in effect afterwards
	err       error
}

// ReloadOn makes Run reload the configuration by calling load whenever a signal arrives
// on signals or a watched file changes. Reloadable settings take effect; changes to the
// others are logged as needing a restart. ReloadOn must be called before Run.
func (g *Gateway) ReloadOn(load func() (Config, error), signals <-chan os.Signal) {
	g.reloader = &reloader{
		load: load, signals: signals, loaded: g.cfg, applied: g.cfg, started: &g.cfg,
		files: g.startupFiles, secrets: g.secrets, certs: g.certs, drainer: g.drainer, dialer: g.dialer, report: g.lastReload.Store, log: g.log,
	}
}

// reloadError returns the error of the last reload, or nil.
func (g *Gateway) reloadError() error {
	if last := g.lastReload.Load(); last != nil {
		return last.err
	}
	return nil
}

func (g *Gateway) collectReload(out metrics.Sink) {
	metrics.Bool(out, "sluice_config_reload_failed", "1 if the last reload of the configuration failed, so that the previous one applies.", g.reloadError() != nil)
}

func (r *reloader) run(ctx context.Context) {
	poll := time.NewTicker(filePollInterval)
	defer poll.Stop()
	for {
		signaled := false
		if len(r.files.read) == 0 {
			poll.Stop() // only a signal can add files
		} else {
			poll.Reset(filePollInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-r.signals:
			signaled = true
		case <-poll.C:
			if !r.files.poll() {
				continue
			}
		}
		err := redact(r.reload(ctx))
		r.report(&reloadResult{r.applied.DialAllow, err})
		if err != nil {
			r.log.Error("configuration not reloaded: keeping the previous one", "err", err)
			// The files of the old configuration are still in use, so a key that is
			// removed from them must stop working.
			if filesErr := redact(r.secrets.refresh(&r.applied)); filesErr != nil && filesErr.Error() != err.Error() {
				r.log.Error("keys and certificates cannot be read: keeping the previous ones", "err", filesErr)
			}
		}
		// Separately, so that a damaged database does not delay the removal of a key.
		if err := loadCountries(&r.secrets.countries, &r.applied); err != nil {
			r.log.Error("countries cannot be read: keeping the previous ones", "err", err)
		}
		// Retry ACME only on a signal: files change without an operator, and each order
		// counts against the CA's rate limits.
		if signaled {
			r.certs.Retry()
		}
	}
}

// reloadedFiles returns the paths that a reload reads; unset ones are empty.
func (c *Config) reloadedFiles() []string {
	files := []string{c.File, c.AuthTokenFile, c.AuthKeyFile, c.AuthWebhookSecretFile, c.ICEServersFile, c.WebhookSecretFile, c.TLSCert, c.TLSKey, c.AnalyticsCountries}
	return append(files, c.endpointSecretFiles()...)
}

// reload loads the configuration and applies its reloadable settings. On error it
// applies nothing.
func (r *reloader) reload(ctx context.Context) error {
	r.files = fileWatcher{}
	r.files.add(r.applied.reloadedFiles()...)
	cfg, err := r.load()
	if err != nil {
		return err
	}
	r.files.add(cfg.reloadedFiles()...)
	if err := cfg.Check(); err != nil { // it must also be valid after a restart
		return err
	}
	if err := r.checkNextStart(ctx, &cfg); err != nil {
		return err
	}
	next := effectiveConfig(cfg, r.started)
	if err := next.Check(); err != nil {
		return err
	}
	if r.applied.authenticates() && !next.authenticates() {
		return errors.New("removing the last source of authentication needs a restart")
	}
	// A key file gets the issuer and audience that come with it, but a reload
	// never turns either check off.
	next.AuthIssuer = cmp.Or(cfg.AuthIssuer, r.applied.AuthIssuer)
	next.AuthAudience = cmp.Or(cfg.AuthAudience, r.applied.AuthAudience)
	if cfg.hasTLS() != r.started.hasTLS() || next.hasTLS() != r.started.hasTLS() {
		r.log.Warn("setting needs a restart", "setting", "tls-cert")
		next.TLSCert, next.TLSKey = r.applied.TLSCert, r.applied.TLSKey
	}
	if err := r.secrets.load(next); err != nil {
		return err
	}
	if err := next.markSecured(); err != nil { // the new keys apply nevertheless
		r.log.Error("the data will not remember that it is secured until the next reload or start", "err", err)
	}
	allow, _ := next.dialAllow() // Check has parsed it
	r.dialer.SetAllow(allow)
	r.drainer.SetSettings(next.drainSettings())
	logWarnings(r.log, next.writableFileWarnings())
	before, after := reflect.ValueOf(r.loaded), reflect.ValueOf(cfg)
	for _, o := range options() {
		if !o.reload && !reflect.DeepEqual(before.FieldByIndex(o.index).Interface(), after.FieldByIndex(o.index).Interface()) {
			r.log.Warn("setting needs a restart", "setting", o.name)
		}
	}
	r.loaded, r.applied = cfg, *next
	r.log.Info("configuration reloaded")
	return nil
}

// checkNextStart returns the errors with which changed settings would make the next start fail.
// It omits those that the configuration in effect has too, such as a file that was removed after
// the start.
func (r *reloader) checkNextStart(ctx context.Context, cfg *Config) error {
	changed := slices.DeleteFunc(options(), func(o option) bool { return reflect.DeepEqual(o.value(cfg), o.value(&r.applied)) })
	if len(changed) == 0 {
		return nil
	}
	for _, o := range changed {
		if path, _ := o.value(cfg).(string); flagvalue.IsPath(o.placeholder) {
			r.files.add(path) // so that correcting the file clears the error
		}
	}
	errs := flattenErrors(cfg.checkInputs(ctx))
	if len(errs) == 0 {
		return nil
	}
	for _, known := range flattenErrors(r.applied.checkInputs(ctx)) {
		errs = slices.DeleteFunc(errs, func(err error) bool { return err.Error() == known.Error() })
	}
	return cfg.Explain(errors.Join(errs...))
}

// effectiveConfig returns started with the reloadable settings of cfg applied. The
// result needs its own validation: a file that moves --http to loopback and removes the
// tokens is valid, but the node keeps listening on the old address.
func effectiveConfig(cfg Config, started *Config) *Config {
	running := *started
	from, to := reflect.ValueOf(cfg), reflect.ValueOf(&running).Elem()
	for _, o := range options() {
		if o.reload {
			to.FieldByIndex(o.index).Set(from.FieldByIndex(o.index))
		}
	}
	return &running
}
