package cli

import (
	"io"
	"strings"
	"testing"
)

func TestSwitchSpellings(t *testing.T) {
	t.Setenv("SLUICE_OPEN", "true")
	file := configFile(t, "simulcast: true\n")
	for args, want := range map[string]bool{
		"--simulcast false --open off": false, "--no-simulcast --no-open": false, "serve --simulcast=no --open 0": false,
		"--simulcast true --open yes": true, "--simulcast --open": true,
	} {
		cmd, name, err := parse(append(strings.Fields(args), "--config", file), io.Discard)
		if err != nil || name != "serve" || cmd.Serve.Simulcast != want || cmd.Serve.Open != want {
			t.Errorf("%s: got %t and %t, %v, want %t", args, cmd.Serve.Simulcast, cmd.Serve.Open, err, want)
		}
	}
	for args, force := range map[string]bool{"--force no": true, "no --force": true, "--force false no": false, "no --force false": false} {
		cmd, _, err := parse(strings.Fields("cluster remove "+args), io.Discard)
		if got := cmd.Cluster.Remove; err != nil || got.Node != "no" || got.Force != force {
			t.Errorf("%s: got %+v, %v, want the node named no and force %t", args, got, err, force)
		}
	}
}
