//go:build e2e

// Package rewind_test tests the stored past of rooms: rewinding, replay and clips.
package rewind_test

import (
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const dvrRoom = `{"name":"demo","hls":true,"dvr":{"keep":3600,"viewers":true}}`

func set(t *testing.T, n fixture.Node, token, body string) {
	t.Helper()
	fixture.Room{T: t, Node: n}.Call("", http.MethodPatch, "/v1/rooms/demo", token, body)
}

// runs describes numbers as their runs of consecutive ones, such as "0-29 31-59".
func runs(numbers []int) []string {
	var list []string
	for i := 0; i < len(numbers); {
		first := i
		for i++; i < len(numbers) && numbers[i] == numbers[i-1]+1; {
			i++
		}
		list = append(list, fmt.Sprintf("%d-%d", numbers[first], numbers[i-1]))
	}
	return list
}

// withDirs gives each node a --dvr-dir, and records it by the node's name.
func withDirs(t *testing.T, dirs map[string]string) func(*gateway.Config) {
	t.Helper()
	return func(c *gateway.Config) {
		c.DVRDir = t.TempDir()
		dirs[c.Node] = c.DVRDir
	}
}

// stored returns the concatenated files below a directory.
func stored(t *testing.T, dir string) string {
	t.Helper()
	var all strings.Builder
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			var b []byte
			b, err = os.ReadFile(path)
			all.Write(b)
		}
		if os.IsNotExist(err) { // the node has just deleted it
			return nil
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}
