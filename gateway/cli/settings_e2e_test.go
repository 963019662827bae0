//go:build e2e

package cli

import (
	"context"
	"io"
	"strings"
	"testing"
)

// TestBlankValuesDoNotDisableAuthentication covers what a template writes for a missing variable.
func TestBlankValuesDoNotDisableAuthentication(t *testing.T) {
	t.Parallel()
	stopped, stop := context.WithCancel(t.Context())
	stop()
	refused := func(name string, flags ...string) {
		t.Helper()
		if err := run(stopped, loopbackFlags(t, flags...), io.Discard, io.Discard); err == nil || !strings.Contains(err.Error(), name+": ") {
			t.Errorf("%q: got %v, want an error about %s", flags, err, name)
		}
	}
	for _, name := range []string{"auth-token-file", "auth-key-file", "auth-jwks", "auth-webhook", "config"} {
		for _, value := range []string{"None", "false", `""`, " ", "\r"} {
			refused(name, "--"+name+"="+value)
		}
		for _, value := range []string{"None", `" "`, ">-\n  "} {
			refused(name, "--config", configFile(t, name+": "+value+"\nnode: a\n"))
		}
	}
}
