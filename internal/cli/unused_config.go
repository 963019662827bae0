package cli

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/sluicemedia/sluice/gateway"
)

// initConfig is the configuration file that sluice init writes. A node reads it only with --config.
const initConfig = "sluice.yaml"

var errUnusedConfig = errors.New(initConfig + " is here but not used, so this node would open its data without authentication. " +
	"Add --config " + initConfig + ", or --open to allow all clients")

// checkUnusedConfig returns errUnusedConfig if cfg would open data without authentication that
// the working directory's sluice.yaml secures. It logs a warning if that file cannot be parsed.
func checkUnusedConfig(cfg *gateway.Config, log *slog.Logger) error {
	if cfg.File != "" || cfg.Open || authenticates(cfg) {
		return nil
	}
	if info, err := os.Stat(initConfig); err != nil || !info.Mode().IsRegular() {
		return nil //nolint:nilerr // there is no such file
	}
	file, err := gateway.LoadFile(initConfig) // also returns settings that fail their check
	switch {
	case authenticates(&file) && isSamePath(file.Data, cfg.Data):
		return errUnusedConfig
	case err != nil:
		log.Warn("sluice.yaml is here but not used, so this node has no authentication: correct the file, and add --config sluice.yaml", "error", err)
	}
	return nil
}

func authenticates(cfg *gateway.Config) bool {
	return cfg.AuthTokenFile != "" || cfg.AuthKeyFile != "" || cfg.AuthJWKS != "" || cfg.AuthWebhook != ""
}

// isSamePath reports whether two paths name the same file, or would once it is created.
func isSamePath(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	if errA == nil || errB == nil {
		return errA == nil && errB == nil && os.SameFile(infoA, infoB)
	}
	a, b = filepath.Clean(a), filepath.Clean(b)
	return a == b || a != filepath.Dir(a) && filepath.Base(a) == filepath.Base(b) && isSamePath(filepath.Dir(a), filepath.Dir(b))
}
