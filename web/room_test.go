package web_test

import (
	"regexp"
	"strings"
	"testing"
)

// What the call pages do, an application can do too.
func TestCallPagesUseThePublicRoom(t *testing.T) {
	module := regexp.MustCompile(`client/(room|direct|encryption)/\w+\.js`)
	sources(t, func(name string, content []byte) {
		if !strings.HasPrefix(name, "meet/") || !strings.HasSuffix(name, ".js") {
			return
		}
		for _, found := range module.FindAllString(string(content), -1) {
			if found != "client/room/index.js" {
				t.Errorf("%s imports %s, want client/room/index.js", name, found)
			}
		}
	})
}
