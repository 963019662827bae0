package main

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const licensesHeader = `The sluice program contains the Go standard library, the Go modules below, and hls.js.
"go mod download MODULE@VERSION" fetches the source of a module.
`

var licenseName = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)([-_][a-z0-9-]+)?(\.(txt|md|rst))?$`)

// headerLicenses names, for modules without a licence file, the source file that begins with
// the licence of its package. The keys have versions, so that an update is checked again.
var headerLicenses = map[string]string{
	"github.com/benburkert/openpgp@v0.0.0-20160410205803-c2471f86866c": "aes/keywrap/keywrap.go", // BSD-2-Clause
}

// collectLicenses returns the licences and notices of all code that the program links on a
// platform. A module without a licence is an error.
func collectLicenses(p platform) ([]byte, error) {
	const format = "{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}}\t{{.Dir}}\t{{$.Dir}}{{end}}{{end}}"
	list, err := output(goCommand(p, "list", "-deps", "-f", format, "."))
	if err != nil {
		return nil, err
	}
	texts := map[string][]byte{} // by heading
	for line := range strings.Lines(string(list)) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		name, root := fields[0], fields[1]
		found, err := findLicenses(root, fields[2])
		if err == nil && len(found) == 0 {
			found, err = findHeaderLicense(name, root, fields[2])
		}
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			return nil, fmt.Errorf("the module %s has no licence file", name)
		}
		for file, text := range found {
			texts[name+": "+file] = text
			// Distributions remove this file from GOROOT, but Go's own modules have the same.
			if strings.HasPrefix(name, "golang.org/x/sys@") {
				texts["Go standard library: "+file] = text
			}
		}
	}
	texts["hls.js (npm): LICENSE"], err = os.ReadFile("web/third_party/hls.js.LICENSE.txt")
	if err != nil {
		return nil, err
	}
	all := []byte(licensesHeader)
	for _, heading := range slices.Sorted(maps.Keys(texts)) {
		all = fmt.Appendf(all, "\n==== %s ====\n\n%s\n", heading, texts[heading])
	}
	return all, nil
}

// findLicenses returns the licence files in a package's directory and its parents up to the
// module's root, by their paths in the module.
func findLicenses(root, dir string) (map[string][]byte, error) {
	found := map[string][]byte{}
	for ; len(dir) >= len(root); dir = filepath.Dir(dir) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			if entry.IsDir() || !licenseName.MatchString(entry.Name()) {
				continue
			}
			name := filepath.Join(dir, entry.Name())
			found[filepath.ToSlash(name[len(root)+1:])], err = os.ReadFile(name)
			if err != nil {
				return nil, err
			}
		}
	}
	return found, nil
}

// findHeaderLicense is like findLicenses for a package that headerLicenses lists. It finds
// nothing for the module's other packages.
func findHeaderLicense(module, root, dir string) (map[string][]byte, error) {
	file, ok := headerLicenses[module]
	name := filepath.Join(root, file)
	if !ok || filepath.Dir(name) != dir {
		return nil, nil
	}
	source, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	header, _, _ := bytes.Cut(source, []byte("\npackage "))
	return map[string][]byte{file: header}, nil
}
