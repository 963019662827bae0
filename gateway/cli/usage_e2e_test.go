//go:build e2e

package cli

import (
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
