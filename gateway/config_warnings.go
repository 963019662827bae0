package gateway

import (
	"io/fs"
	"log/slog"
	"net/netip"
	"slices"

	"github.com/sluicemedia/sluice/gateway/internal/doctor"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/iceserver"
	"github.com/sluicemedia/sluice/internal/base/osfile"
)

// warnOfExposure logs warnings for settings that are valid but unsafe.
func warnOfExposure(cfg *Config, log *slog.Logger) {
	if host, _, _ := splitAddress(cfg.HTTP); !cfg.hasTLS() && !cfg.HTTPSOnly && !httpx.IsLoopback(host) {
		log.Warn("plain HTTP can be read and modified in transit: set --acme-domains, or --tls-cert and --tls-key, or use a TLS proxy; browsers publish over HTTPS only")
	}
	if host, _, err := splitAddress(cfg.Admin); err == nil && !httpx.IsLoopback(host) {
		log.Warn("the admin listener can be reached from other machines and has no authentication: it exposes metrics and profiles", "addr", cfg.Admin)
	}
	logWarnings(log, cfg.writableFileWarnings())
}

// warnOfMissingNetwork logs a warning if media listens on all interfaces, and none has an address yet.
func warnOfMissingNetwork(cfg *Config, advertised []netip.AddrPort, log *slog.Logger) {
	isReachable := slices.ContainsFunc(advertised, func(a netip.AddrPort) bool { return !a.Addr().IsLoopback() })
	if len(cfg.Advertise) == 0 && len(advertised) > 0 && !isReachable {
		log.Warn("no network interface has an address, so media reaches only this machine until one has")
	}
}

func logWarnings(log *slog.Logger, warnings []doctor.Result) {
	for _, w := range warnings {
		log.Warn("unsafe configuration", "target", w.Target, "seen", w.Seen, "do", w.Remedy)
	}
}

// writableFileWarnings warns about world-writable files among those that control whom
// the node trusts.
func (c *Config) writableFileWarnings() []doctor.Result {
	files := append(c.reloadedFiles(), c.ACMECA, c.RecordStoreCA, c.AnalyticsStoreCA, c.ClusterCA, c.ClusterCert, c.ClusterKey, c.ClusterTokenFile)
	files = append(files, c.kafkaFiles()...)
	return permissionWarnings(files, 0o002, "every user of this machine can write this file", "chmod o-w ")
}

// readableFileWarnings warns about world-readable files that hold a secret.
func (c *Config) readableFileWarnings() []doctor.Result {
	files := []string{c.AuthTokenFile, c.AuthWebhookSecretFile, c.WebhookSecretFile, c.TLSKey, c.ClusterKey, c.ClusterTokenFile, c.KafkaKey, c.KafkaPasswordFile}
	files = append(files, c.endpointSecretFiles()...)
	if c.ClusterCert == "" && c.ClusterTokenFile == "" { // the node issues its own certificate, so the file has the key
		files = append(files, c.ClusterCA)
	}
	if statRegular(c.AuthKeyFile) != nil {
		if keys, err := loadKeys(c.AuthKeyFile, nil); err == nil && keys.CanMint() {
			files = append(files, c.AuthKeyFile)
		}
	}
	if statRegular(c.ICEServersFile) != nil {
		servers, _, _ := iceserver.Load(c.ICEServersFile) // startupErrors reports the error
		if slices.ContainsFunc(servers, iceserver.Server.HasSecret) {
			files = append(files, c.ICEServersFile)
		}
	}
	return permissionWarnings(files, 0o004, "every user of this machine can read the secrets in this file", "chmod o-r ")
}

func permissionWarnings(files []string, bit fs.FileMode, seen, command string) []doctor.Result {
	var warnings []doctor.Result
	for _, path := range files {
		if info := statRegular(path); info != nil && osfile.HasPermission(info, bit) {
			warnings = append(warnings, doctor.Result{Verdict: doctor.Warning, Target: path, Seen: seen, Remedy: command + path})
		}
	}
	return warnings
}
