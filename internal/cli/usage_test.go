package cli

import (
	"io"
	"strings"
	"testing"
)

func TestUsageErrors(t *testing.T) {
	t.Parallel()
	for args, want := range map[string][]string{
		"serv":                                 {`did you mean "sluice serve"?`, `"sluice --help"`},
		"dance":                                {"no such command", `"sluice --help"`},
		"drain":                                {`did you mean "sluice cluster drain"?`},
		"cluster statu":                        {`did you mean "sluice cluster status"?`, `"sluice cluster --help"`},
		"cluster":                              {"missing command", "  status ", "  recover ", `"sluice cluster --help"`},
		"rooms invite":                         {"missing command", "  revoke", `"sluice rooms invite --help"`},
		"rooms kick demo":                      {"missing argument", "sluice rooms kick ROOM SESSION"},
		"cluster token":                        {"missing flags: --cluster-ca FILE", `"sluice cluster token --help"`},
		"rooms ls --url":                       {"--url needs a value"},
		"rooms ls --limit":                     {"--limit needs a value"},
		"rooms invite create a --expires soon": {"such as 2030-01-31T18:00:00Z"},
		"token":                                {"--key-file", "--identity", "--room", "--publish", `"sluice token --help"`},
		"--port 80":                            {"--http HOST:PORT", `"sluice serve --help"`},
		"--htp :80":                            {`did you mean`, "--http", `"sluice serve --help"`},
		"serve extra":                          {"unexpected argument extra", `"sluice serve --help"`},
		"--simulcast maybe":                    {"unexpected argument maybe", `"sluice serve --help"`},
		"bench --viewer 1":                     {`"--viewers"`, `"sluice bench --help"`},
		"completion powershell":                {"bash, zsh, fish"},
		"rooms create --password x":            {"unknown flag", "--password-file"},
	} {
		if r := sluice(t, strings.Fields(args)...).expect(t, 2, want...); r.stdout != "" {
			t.Errorf("%s: got %q on stdout", args, r.stdout)
		}
	}
}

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
