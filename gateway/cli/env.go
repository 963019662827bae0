package cli

import (
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/alecthomas/kong"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/internal/base/text"
)

// serviceLink matches the variables that Kubernetes sets for a Service whose name starts with "sluice".
var serviceLink = regexp.MustCompile(`^SLUICE_PORT$|_SERVICE_(HOST|PORT)|_PORT_\d+_(TCP|UDP)`)

// The environment variables of all commands, and those of a node's settings.
var (
	knownEnvVars   = sync.OnceValue(func() []string { return envVarsOf(&Commands{}) })
	settingEnvVars = sync.OnceValue(func() []string { return envVarsOf(&gateway.Config{}) })
)

// warnUnknownEnvVars logs the SLUICE_* variables that no command reads, because a
// misspelled one could leave authentication off. Values are never logged. Empty variables
// are skipped, because Compose can blank a variable but not unset it.
func warnUnknownEnvVars(log *slog.Logger) {
	const prefix = gateway.EnvPrefix + "_"
	for _, entry := range os.Environ() {
		name, value, _ := strings.Cut(entry, "=")
		upper := strings.ToUpper(name)
		if value == "" || !strings.HasPrefix(upper, prefix) || serviceLink.MatchString(name) || slices.Contains(knownEnvVars(), name) {
			continue
		}
		settings := slices.Clone(settingEnvVars())
		for i, name := range settings {
			settings[i] = strings.TrimPrefix(name, prefix) // the shared prefix would make every name look close
		}
		attrs := []any{"name", name}
		if closest := text.Suggest(strings.TrimPrefix(upper, prefix), settings); closest != "" {
			attrs = append(attrs, "did_you_mean", prefix+closest)
		}
		log.Warn("unknown environment variable is ignored", attrs...)
	}
}

// envVarsOf lists the environment variables of a grammar that parse has already accepted.
func envVarsOf(grammar any) []string {
	var names []string
	var collect func(*kong.Node)
	collect = func(n *kong.Node) {
		for _, flag := range n.Flags {
			names = append(names, flag.Envs...)
		}
		for _, child := range n.Children {
			collect(child)
		}
	}
	collect(kong.Must(grammar, tagVariables(), kong.DefaultEnvars(gateway.EnvPrefix)).Model.Node)
	return names
}
