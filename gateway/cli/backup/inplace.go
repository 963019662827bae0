package backup

import (
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/internal/node"
)

// The package and the image run a node in its data directory, and name that in SLUICE_DATA, which
// overrides a restored configuration. A restore into that directory must put the data there.

// dataFiles are the entries of a data directory that a restore creates.
func dataFiles() []string {
	return []string{node.SecuredFile, "registry", "node-id", "cluster-identity.pem"}
}

// isDataDir reports whether a node will have dir as its data directory: the original had, or SLUICE_DATA names it.
func isDataDir(dir string, moves []Move) bool {
	var candidates []string
	if path, isSet := os.LookupEnv(gateway.EnvPrefix + "_DATA"); isSet {
		candidates = append(candidates, path)
	}
	if i := slices.IndexFunc(moves, func(m Move) bool { return m.Setting == "data" }); i >= 0 {
		candidates = append(candidates, moves[i].From)
	}
	info, err := os.Stat(dir)
	return err == nil && slices.ContainsFunc(candidates, func(path string) bool {
		other, err := os.Stat(path)
		return err == nil && os.SameFile(info, other)
	})
}

// moveDataUp moves the data of a staged node from a subdirectory to the node's directory.
func moveDataUp(dir, data string) error {
	if filepath.Clean(data) == "." {
		return nil
	}
	for _, name := range dataFiles() {
		if err := os.Rename(filepath.Join(dir, data, name), filepath.Join(dir, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	_ = os.Remove(filepath.Join(dir, data)) // fails if a setting names a file in it
	return nil
}

// Overridden returns the settings for which a node does not use the file that a restore has created, but one with
// other content or none. From is the node's file, and To the restored one.
func Overridden(cfg, restored *gateway.Config) (list []Move) {
	actual := settingsOf(cfg)
	for i, s := range settingsOf(restored) {
		if s.placeholder != "FILE" || filepath.Dir(s.value.String()) != "files" {
			continue
		}
		want, err := hashFile(s.value.String())
		if err != nil { // the operator has removed it
			continue
		}
		path := actual[i].value.String()
		if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() { // a pipe can be read only once
			continue
		}
		if got, _ := hashFile(path); got != want {
			list = append(list, Move{s.name, path, s.value.String()})
		}
	}
	return list
}
