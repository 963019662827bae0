package cli

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/cli/backup"
)

// initConfig is the configuration file that sluice init writes. A node reads it only with --config.
const initConfig = "sluice.yaml"

// checkRestored compares a node's settings with what sluice restore may have left. It returns an error if the node
// would start empty, and logs a warning for restored settings that it would not use.
func checkRestored(cfg *gateway.Config, log *slog.Logger) error {
	nested := filepath.Join(cfg.Data, "sluice-data")
	if !hasRegistry(cfg.Data) && hasRegistry(nested) {
		return fmt.Errorf("data: %s has no registry, but %s has one, as after a restore, so this node would start empty. "+
			"Move the contents of %[2]s to %[1]s, or set data to %[2]s", cfg.Data, nested)
	}
	if info, err := os.Stat(initConfig); err != nil || !info.Mode().IsRegular() {
		return nil //nolint:nilerr // there is no such file
	}
	restored, err := gateway.LoadFile(initConfig)
	if err != nil || !isSamePath(restored.Data, cfg.Data) {
		return nil //nolint:nilerr // the file is not this node's
	}
	if cfg.File == "" && restored.Data == "." {
		log.Warn("the data directory has a sluice.yaml, as after a restore, which this node does not use; set SLUICE_CONFIG to it, or remove it")
	}
	for _, m := range backup.Overridden(cfg, &restored) {
		log.Warn("a restored file is not used; copy it over the file that is, or remove it", "setting", m.Setting, "restored", m.To, "used", m.From)
	}
	return nil
}

func hasRegistry(data string) bool {
	_, err := os.Stat(filepath.Join(data, "registry"))
	return err == nil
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
