package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/node"
)

// layout describes the directory that a restore creates.
type layout struct {
	cfg   gateway.Config // with paths inside that directory
	files []file
	moves []Move
}

// newLayout finds the files of a node. A path inside the working directory stays as it is, and any
// other is replaced, so that a restored node shares nothing on disk with the original.
func newLayout(cfg *gateway.Config) (*layout, error) {
	l := &layout{cfg: *cfg}
	l.cfg.WebhookEndpointSecrets = slices.Clone(cfg.WebhookEndpointSecrets)
	l.cfg.Data = l.relocate("data", cfg.Data, "sluice-data")
	var errs []error
	for _, s := range settingsOf(&l.cfg) {
		if err := l.addSetting(s); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", s.name, err))
		}
	}
	for _, f := range []file{
		{"admin.txt", filepath.Join(filepath.Dir(cfg.File), "admin.txt")},
		{filepath.Join(l.cfg.Data, node.SecuredFile), filepath.Join(cfg.Data, node.SecuredFile)},
		{filepath.Join(l.cfg.Data, "node-id"), filepath.Join(cfg.Data, "node-id")},
		{filepath.Join(l.cfg.Data, "cluster-identity.pem"), filepath.Join(cfg.Data, "cluster-identity.pem")},
	} {
		err := l.add(f.name, f.source)
		isOperatorsOwn := f.name == "admin.txt" && errors.Is(err, fs.ErrPermission) // the node does not need it
		if !errors.Is(err, fs.ErrNotExist) && !isOperatorsOwn {
			errs = append(errs, err)
		}
	}
	return l, errors.Join(errs...)
}

// addSetting relocates the paths of a setting, and adds the files that it names.
func (l *layout) addSetting(s setting) error {
	if s.value.IsZero() || strings.HasSuffix(s.name, "ffmpeg") { // programs belong to the machine
		return nil
	}
	switch s.placeholder {
	case "DIR", "DIR|URL":
		if !strings.Contains(s.value.String(), "://") {
			s.value.SetString(l.relocate(s.name, s.value.String(), s.name))
		}
	case "FILE":
		name, err := l.addNamed(s.name, s.name, s.value.String())
		s.value.SetString(name)
		if s.name == "cluster-token-file" && errors.Is(err, fs.ErrNotExist) {
			return nil // the node has exchanged the token for its certificate
		}
		return err
	case "URL=FILE,...":
		for i := range s.value.Len() {
			entry := s.value.Index(i).String()
			start := strings.LastIndexByte(entry, '=') + 1
			name, err := l.addNamed(s.name, fmt.Sprintf("%s-%d", s.name, i+1), strings.TrimSpace(entry[start:]))
			if err != nil {
				return err
			}
			s.value.Index(i).SetString(entry[:start] + name)
		}
	}
	return nil
}

// addNamed adds the file of a setting, and returns its path after a restore. If the file is
// relocated, stem is its new name without the extension.
func (l *layout) addNamed(setting, stem, source string) (string, error) {
	name := l.relocate(setting, source, "files/"+stem+filepath.Ext(source))
	return name, l.add(name, source)
}

// relocate returns path if it is inside the working directory, and otherwise replacement.
func (l *layout) relocate(setting, path, replacement string) string {
	if filepath.IsLocal(path) && !strings.Contains(path, "..") {
		return path
	}
	l.moves = append(l.moves, Move{setting, path, replacement})
	return replacement
}

// add includes a file under a name in the restored directory. Several settings may name one file.
func (l *layout) add(name, source string) error {
	info, err := os.Stat(source)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file", source)
	}
	readable, err := os.Open(source) //nolint:gosec // the operator names the file
	if err != nil {
		return err
	}
	_ = readable.Close() // read-only
	entry := file{filepath.Join(nodeDir, name), source}
	i := slices.IndexFunc(l.files, func(f file) bool { return f.name == entry.name })
	if i < 0 {
		l.files = append(l.files, entry)
	} else if other, err := os.Stat(l.files[i].source); err != nil || !os.SameFile(info, other) {
		return fmt.Errorf("%s and %s would both be restored as %s: rename one", source, l.files[i].source, name)
	}
	return nil
}

// addConfig includes the configuration file. If that does not have the settings of the layout, it
// generates one in work, and includes the original beside it.
func (l *layout) addConfig(work string) error {
	if l.cfg.File != "" {
		if stored, err := gateway.LoadFile(l.cfg.File); err == nil && difference(&l.cfg, &stored) == "" {
			return l.add(configName, l.cfg.File)
		}
		if err := l.add(originalName, l.cfg.File); err != nil {
			return err
		}
	}
	defaults, err := gateway.DefaultConfig()
	if err != nil {
		return err
	}
	path := filepath.Join(work, configName)
	content := "# Written by sluice backup from the node's file, environment and flags.\n" + difference(&l.cfg, &defaults)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		return err
	}
	generated, err := gateway.LoadFile(path)
	if err != nil {
		return err
	}
	if name, _, differs := strings.Cut(difference(&l.cfg, &generated), ":"); differs {
		return fmt.Errorf("%s: the value cannot be written to a configuration file", name)
	}
	return l.add(configName, path)
}
