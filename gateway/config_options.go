package gateway

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/sluicemedia/sluice/internal/base/flagvalue"
)

// EnvPrefix is the prefix of environment variables: --tls-cert can also be set as
// SLUICE_TLS_CERT.
const EnvPrefix = "SLUICE"

// option describes one field of Config, as read from its struct tags.
type option struct {
	name, group, def, placeholder, help string
	inFile, reload                      bool
	index                               []int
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

// optionGroups returns the settings by group. Groups are in the order of their first
// setting.
func optionGroups() [][]option {
	var groups [][]option
	for _, o := range options() {
		i := slices.IndexFunc(groups, func(g []option) bool { return g[0].group == o.group })
		if i < 0 {
			i, groups = len(groups), append(groups, nil)
		}
		groups[i] = append(groups[i], o)
	}
	return groups
}

func optionOf(f reflect.StructField, index []int) option {
	return option{
		name:        f.Tag.Get("name"),
		group:       f.Tag.Get("group"),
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
