package gateway

import (
	"fmt"
	"path/filepath"

	"github.com/sluicemedia/sluice/gateway/internal/node"
)

// CheckSecured returns an error if the node would open data without authentication that was secured.
// New and Preflight include this check.
func (c *Config) CheckSecured() error {
	if c.authenticates() || c.Open {
		return nil
	}
	if path := securingConfigFile(c.Data); path != "" {
		return fmt.Errorf("config, open: %s secures the data in %s, but no authentication is configured. "+
			"Add --config sluice.yaml, or --open to allow all clients", path, c.Data)
	}
	if node.IsSecured(c.Data) {
		return fmt.Errorf("config, open: the data in %s was secured, but no authentication is configured. "+
			"Add the node's --config, or --open to allow all clients. To turn authentication off for good, delete %s",
			c.Data, filepath.Join(c.Data, node.SecuredFile))
	}
	return nil
}

// markSecured makes the data directory remember that the node has authentication, if it has.
func (c *Config) markSecured() error {
	if !c.authenticates() {
		return nil
	}
	return settingError("data", node.MarkSecured(c.Data))
}

// securingConfigFile returns the path of a sluice.yaml that configures authentication for the directory
// data, or "". It looks where sluice init and sluice restore put that file, and in the working directory.
// That recognizes data which has no marker, because no node has started on it yet, or only 0.6.0 or older.
func securingConfigFile(data string) string {
	data = resolvePath(data)
	for _, dir := range []string{".", filepath.Dir(data), data} {
		path := filepath.Join(dir, "sluice.yaml")
		if statRegular(path) == nil {
			continue
		}
		file, _ := LoadFile(path) // also returns settings that fail their check
		if !filepath.IsAbs(file.Data) {
			file.Data = filepath.Join(dir, file.Data)
		}
		if file.authenticates() && resolvePath(file.Data) == data {
			return path
		}
	}
	return ""
}

// resolvePath returns the absolute path without symbolic links that a file has, or will have once it is created.
func resolvePath(path string) string {
	path, _ = filepath.Abs(path) // fails only without a working directory, where a relative path names nothing
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path && path != "" {
		return filepath.Join(resolvePath(parent), filepath.Base(path))
	}
	return path
}
