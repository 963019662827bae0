package gateway

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/flagvalue"
)

// Explain annotates an error from [New] or [Config.Check] with the line of the
// configuration file that caused it, and with hints for relative paths.
func (c *Config) Explain(err error) error {
	if err == nil || statRegular(c.File) == nil { // a pipe cannot be read twice
		return err
	}
	file, _ := readConfigFile(c.File) // if the file has changed, some errors get no line
	var errs []error
	for _, err := range flattenErrors(err) {
		err = c.hintAtSibling(err)
		if line := file.lineOf(c, err); line > 0 {
			err = fmt.Errorf("%s:%d: %w", c.File, line, err)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// lineOf returns the line for an error of the form "setting: cause" or "one,
// other: cause". It is 0 if the setting's value in cfg is not from the file.
func (f configFile) lineOf(cfg *Config, err error) int {
	fromFile, loadErr := fromValues(f.values)
	names, _, _ := strings.Cut(err.Error(), ": ")
	for _, o := range options() {
		if loadErr == nil && f.lines[o.name] > 0 && slices.Contains(strings.Split(names, ", "), o.name) && reflect.DeepEqual(o.value(cfg), o.value(&fromFile)) {
			return f.lines[o.name]
		}
	}
	return 0
}

// hintAtSibling extends a file-not-found error with a hint if the same relative path
// exists in the directory of the configuration file.
func (c *Config) hintAtSibling(err error) error {
	missing, ok := errors.AsType[*fs.PathError](err)
	if !ok || !errors.Is(missing, fs.ErrNotExist) {
		return err
	}
	for _, o := range options() {
		path, _ := o.value(c).(string)
		if !flagvalue.IsPath(o.placeholder) || filepath.IsAbs(path) || absolute(path) != missing.Path {
			continue
		}
		sibling := absolute(filepath.Join(filepath.Dir(c.File), path))
		if _, statErr := os.Stat(sibling); statErr == nil {
			return fmt.Errorf("%w; paths are relative to the working directory, not to the configuration file: did you mean %s?", err, sibling)
		}
	}
	return err
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}
