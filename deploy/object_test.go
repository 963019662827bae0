//go:build e2e && linux

package deploy_test

import (
	"strconv"
	"strings"
)

// object is part of a manifest.
type object map[string]any

// at returns the value at a path such as spec.ports[0].port, or nil if there is none.
func (o object) at(path string) any {
	var value any = map[string]any(o)
	for name := range strings.SplitSeq(strings.ReplaceAll(path, "[", ".["), ".") {
		switch v := value.(type) {
		case map[string]any:
			value = v[name]
		case []any:
			i, err := strconv.Atoi(strings.Trim(name, "[]"))
			if err != nil || i >= len(v) {
				return nil
			}
			value = v[i]
		default:
			return nil
		}
	}
	return value
}
