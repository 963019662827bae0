package backup

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/sluicemedia/sluice/gateway"
)

// setting is a field of a gateway.Config that a configuration file can set.
type setting struct {
	name, placeholder string
	value             reflect.Value // can be set
}

func settingsOf(cfg *gateway.Config) (settings []setting) {
	for field, value := range reflect.ValueOf(cfg).Elem().Fields() {
		if name := field.Tag.Get("name"); name != "" && field.Tag.Get("file") != "no" {
			settings = append(settings, setting{name, field.Tag.Get("placeholder"), value})
		}
	}
	return settings
}

// difference returns the settings of cfg that differ from those of base, as YAML.
func difference(cfg, base *gateway.Config) string {
	var out strings.Builder
	others := settingsOf(base)
	for i, s := range settingsOf(cfg) {
		if text := yamlValue(s.value); text != yamlValue(others[i].value) {
			out.WriteString(s.name + ": " + text + "\n")
		}
	}
	return out.String()
}

func yamlValue(v reflect.Value) string {
	switch {
	case v.Kind() == reflect.Slice:
		var items []string
		for _, item := range v.Seq2() {
			items = append(items, strconv.Quote(strings.ReplaceAll(fmt.Sprint(item), ",", `\,`)))
		}
		return "[" + strings.Join(items, ", ") + "]"
	case v.Type() == reflect.TypeFor[gateway.Size]():
		return fmt.Sprintf("%dB", v.Int())
	case v.Kind() == reflect.String:
		return strconv.Quote(v.String())
	default:
		return fmt.Sprint(v)
	}
}
