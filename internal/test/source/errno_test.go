package source

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// Windows never returns constants such as syscall.EADDRINUSE, so code that runs there must use errno.Is.
func TestSystemErrorsArePortable(t *testing.T) {
	comparison, ownSystem := regexp.MustCompile(`errors\.Is\([^|&\n]*, syscall\.E[A-Z]+\)`), regexp.MustCompile(`_(test|linux|darwin|unix)\.go$`)
	t.Chdir(testenv.ModuleDir(t))
	err := filepath.WalkDir(".", func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && file != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "node_modules" || d.Name() == "test") {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(file, ".go") || ownSystem.MatchString(file) {
			return nil
		}
		text, err := os.ReadFile(file)
		for _, found := range comparison.FindAll(text, -1) {
			t.Errorf("%s: use errno.Is instead of %s", file, found)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
