package gateway

import (
	_ "embed"
	"fmt"
	"os"
	"reflect"
	"strings"

	"github.com/alecthomas/kong"
	"github.com/goccy/go-yaml"

	"github.com/sluicemedia/sluice/internal/flagvalue"
)

// EnvPrefix is the prefix of environment variables: --tls-cert can also be set as
// SLUICE_TLS_CERT.
const EnvPrefix = "SLUICE"

// option describes one field of Config, as read from its struct tags.
type option struct {
	name, def, placeholder, help string
	inFile, reload               bool
	index                        []int
}

func (o option) env() string {
	return EnvPrefix + "_" + strings.ToUpper(strings.ReplaceAll(o.name, "-", "_"))
}

func (o option) value(c *Config) any {
	return reflect.ValueOf(c).Elem().FieldByIndex(o.index).Interface()
}

// options lists the settings in the order of Config.
func options() []option {
	var list []option
	for _, f := range reflect.VisibleFields(reflect.TypeFor[Config]()) {
		if f.Tag.Get("name") != "" {
			list = append(list, optionOf(f, f.Index))
		}
	}
	return list
}

func optionOf(f reflect.StructField, index []int) option {
	return option{
		name:        f.Tag.Get("name"),
		def:         f.Tag.Get("default"),
		placeholder: f.Tag.Get("placeholder"),
		help:        f.Tag.Get("help"),
		inFile:      f.Tag.Get("file") != "no",
		reload:      f.Tag.Get("reload") == "yes",
		index:       index,
	}
}

// DefaultConfig returns the default configuration. It ignores the environment.
func DefaultConfig() (Config, error) { return fromValues(nil) }

// FileResolver reads a configuration file and returns a resolver for a kong parser
// whose flags are those of Config. The error lists every problem in the file, with line
// numbers.
func FileResolver(path string) (kong.Resolver, error) {
	file, err := readConfigFile(path)
	if err != nil {
		return nil, err
	}
	return kong.ResolverFunc(func(_ *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
		// Kong has already applied the environment variable, and would let the file
		// override it.
		for _, env := range flag.Envs {
			if _, set := os.LookupEnv(env); set {
				return nil, nil
			}
		}
		if value, ok := resolverValue(file.values, flag.Name).(string); ok {
			return flagvalue.Canonical(flag.Value, value) // the parser may lack flagvalue.Tolerant
		}
		return nil, nil
	}), nil
}

// fromValues builds a Config from textual values keyed by setting name. Missing
// settings get their defaults.
func fromValues(values map[string]string) (Config, error) {
	var cfg Config
	parser, err := kong.New(&cfg, flagvalue.Tolerant(), kong.Resolvers(kong.ResolverFunc(
		func(_ *kong.Context, _ *kong.Path, flag *kong.Flag) (any, error) {
			return resolverValue(values, flag.Name), nil
		})))
	if err != nil {
		return Config{}, fmt.Errorf("gateway: read the settings: %w", err)
	}
	if _, err = parser.Parse(nil); err != nil {
		return Config{}, err
	}
	return cfg, nil
}

// resolverValue returns the value of a setting for a kong resolver, or nil if it is
// unset. An empty list counts as unset, because kong would parse "" as a list of one
// empty item.
func resolverValue(values map[string]string, name string) any {
	text, ok := values[name]
	if !ok || text == "" && isList(name) {
		return nil
	}
	return text
}

func isList(name string) bool {
	for _, o := range options() {
		if o.name == name {
			return reflect.TypeFor[Config]().FieldByIndex(o.index).Type.Kind() == reflect.Slice
		}
	}
	return false
}

// Sample returns a configuration file with every setting commented out.
func Sample() string {
	var b strings.Builder
	b.WriteString("# Settings of sluice. Uncomment what you change; each is shown with its default.\n")
	for _, o := range options() {
		if !o.inFile {
			continue
		}
		b.WriteString("\n")
		for _, line := range wrap(o.help, 98) {
			b.WriteString("# " + line + "\n")
		}
		if !o.reload {
			b.WriteString("# Needs a restart.\n")
		}
		fmt.Fprintf(&b, "#%s: %s\n", o.name, quoteYAML(o.def))
	}
	return b.String()
}

// formats is the part of docs/configuration.md about checks, values and files.
//
//go:embed formats.txt
var formats string

// Markdown returns the contents of docs/configuration.md.
func Markdown() string {
	var b strings.Builder
	b.WriteString(`# Configuration

Generated from the fields of ` + "`gateway.Config`" + `; do not edit. Every setting is a flag of ` + "`sluice serve`" + `, an environment
variable and a key of the YAML file named by ` + "`--config`" + `. Flags override the environment, which overrides the file.
Unknown keys are errors; an unknown ` + "`SLUICE_*`" + ` variable is logged as a warning.
` + "`sluice config sample`" + ` prints a file to start from.
` + formats + `
## Reloading

A node reloads on SIGHUP, and within 2 s of a change to its configuration file or to a file that a *live* setting names,
also behind a symbolic link or bind mount. Live settings take effect then; for the others the log asks for a restart.
After any error the old configuration stays. A reload never removes the last source of authentication, the issuer check
or the audience check: that needs a restart.

## File limits

| file | limit |
|---|---|
| configuration | 1 MiB; 512 keys and levels of nesting, 4 KiB of keys, 32,768 YAML tokens, 131,072 punctuation characters |
| JWT key, cluster join token, token file of a command | 64 KiB |
| certificates and their keys, static tokens, webhook secrets, ICE servers | 8 MiB |

A node warns if every user of the machine can write one of its files.

## Settings

| flag and key | environment | default | changes | meaning |
|---|---|---|---|---|
`)
	for _, o := range options() {
		def, changes, key := "none", "restart", ""
		if o.def != "" {
			def = "`" + o.def + "`"
		}
		if o.reload {
			changes = "live"
		}
		if !o.inFile {
			key = " (no key)"
		}
		fmt.Fprintf(&b, "| `--%s`%s | `%s` | %s | %s | %s |\n", o.name, key, o.env(), def, changes, o.help)
	}
	return b.String()
}

func quoteYAML(text string) string {
	if text == "" {
		return `""`
	}
	out, err := yaml.Marshal(text)
	if err != nil { // marshaling a string cannot fail
		return `""`
	}
	quoted := strings.TrimSpace(string(out))
	if strings.HasPrefix(text, "!") { // without quotes, YAML would read a tag
		return quoted
	}
	return strings.Trim(quoted, `"`)
}

func wrap(text string, width int) []string {
	var lines []string
	line := ""
	for word := range strings.FieldsSeq(text) {
		switch {
		case line == "":
			line = word
		case len(line)+1+len(word) > width:
			lines, line = append(lines, line), word
		default:
			line += " " + word
		}
	}
	return append(lines, line)
}
