package main

import (
	"bytes"
	"io/fs"
	"os"
)

// clientOnly is the value of PLATFORMS that selects only the browser client.
const clientOnly = "browser"

const playerTypes = `export type * from './sluice.js';
export { Player, SluiceError } from './sluice.js';
`

// buildClient returns the npm package of the browser client.
func buildClient(r release) (file, error) {
	const modules = "web/assets/client"
	sources := map[string]string{
		"LICENSE":              "LICENSE",
		"README.md":            "web/npm/README.md",
		"package.json":         "web/npm/package.json",
		"player/hlslibrary.js": "web/npm/hlslibrary.js",
		"react.d.ts":           "web/types/react.d.ts",
		"sluice.d.ts":          "web/types/sluice.d.ts",
	}
	err := fs.WalkDir(os.DirFS(modules), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && sources[name] == "" {
			sources[name] = modules + "/" + name
		}
		return err
	})
	if err != nil {
		return file{}, err
	}
	members := []file{{name: "package/player.d.ts", data: []byte(playerTypes), mode: 0o644}}
	for name, source := range sources {
		data, err := os.ReadFile(source)
		if err != nil {
			return file{}, err
		}
		if name == "package.json" {
			data = bytes.Replace(data, []byte("0.0.0"), []byte(r.version), 1)
		}
		members = append(members, file{name: "package/" + name, data: data, mode: 0o644})
	}
	data, err := tarFiles(members, r.time)
	if err == nil {
		data, err = compress(data)
	}
	return file{name: "sluice_" + r.version + "_client.tgz", data: data}, err
}
