// Package flagvalue parses the values of flags, environment variables and
// configuration keys in the spellings that the configuration reference lists.
//
// A field's type and tags select its parser, so a new field needs no code here:
//
//   - bool, time.Duration, time.Time, int, netip.Prefix and slices, by type;
//   - keywords, by the enum tag, or by keywords:"A,B" on a list;
//   - paths, hosts and URLs, by the placeholder;
//   - strings that accept "off", by off:"VALUE".
//
// A string with the tag failclosed:"" never becomes empty unless it is given
// empty: a template's "None" or blank must not turn authentication off.
package flagvalue

import (
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/sluicemedia/sluice/internal/base/text"
)

// Canonical returns raw in the spelling that kong's own parser for v accepts.
func Canonical(v *kong.Value, raw string) (string, error) {
	typ := valueType(v)
	if typ.Kind() == reflect.Slice {
		if v.Flag == nil { // each argument is one item
			return raw, nil
		}
		return canonicalList(v, raw)
	}
	if typ.Kind() == reflect.String && v.Enum == "" {
		if value := canonicalString(v, raw); value != "" || !v.Tag.Has("failclosed") {
			return value, nil
		}
		return raw, nil
	}
	value := clean(raw)
	if typ.Kind() == reflect.Int64 && (v.Default == "0" || v.Default == "0s") && isOff(value) { // a duration or size
		return v.Default, nil
	}
	return canonicalScalar(v, typ, value)
}

func canonicalScalar(v *kong.Value, typ reflect.Type, value string) (string, error) {
	switch {
	case v.Enum != "":
		return keyword(value, v.EnumSlice())
	case typ == reflect.TypeFor[time.Duration]():
		d, err := Duration(value)
		return d.String(), err
	case typ == reflect.TypeFor[time.Time]():
		if _, err := time.Parse(time.RFC3339, value); err != nil {
			return "", fmt.Errorf("%q is not a time with a zone, such as 2030-01-31T18:00:00Z", value)
		}
		return value, nil
	case typ == reflect.TypeFor[netip.Prefix]():
		p, err := prefix(value)
		return p.String(), err
	case typ.Kind() == reflect.Bool:
		if !isOn(value) && !isOff(value) {
			return "", fmt.Errorf("%q is not a switch: want true or false (also on, off, yes, no, 1, 0)", value)
		}
		return strconv.FormatBool(isOn(value)), nil
	case typ.Kind() == reflect.Int:
		return integer(value)
	default:
		return value, nil
	}
}

func canonicalString(v *kong.Value, raw string) string {
	value, placeholder := clean(raw), v.Tag.PlaceHolder
	// "0" is a port or a name more likely than a switch.
	off := isOff(value) && value != "0"
	switch {
	case v.Tag.Has("off") && off:
		return v.Tag.Get("off")
	case placeholder == "DIR|URL" && off:
		return ""
	case IsPath(placeholder) || v.Flag == nil && v.Name == "file":
		return path(raw)
	case strings.Contains(placeholder, "HOST") && off && v.Default != "":
		return "off"
	case (strings.Contains(placeholder, "HOST") || placeholder == "URL") && off && v.Default == "":
		return ""
	case placeholder == "URL", strings.HasSuffix(placeholder, ":PORT"), placeholder != "TEXT" && v.Flag != nil && v.Tag.Get("env") != "-":
		return value
	default: // free text, in which quotes and spaces can be meant
		return strings.TrimRight(raw, "\r\n")
	}
}

// clean removes what env files and copying leave around a value.
func clean(raw string) string { return text.Trim(text.Unquote(text.Trim(raw))) }

func isOn(value string) bool {
	return slices.Contains([]string{"true", "on", "yes", "1", "enabled"}, strings.ToLower(value))
}

func isOff(value string) bool {
	return slices.Contains([]string{"false", "off", "no", "0", "disabled", "none"}, strings.ToLower(value))
}

func keyword(value string, keywords []string) (string, error) {
	i := slices.IndexFunc(keywords, func(k string) bool { return strings.EqualFold(k, value) || k == "off" && isOff(value) })
	if i >= 0 {
		return keywords[i], nil
	}
	message := fmt.Sprintf("must be one of %s, got %q", strings.Join(keywords, ", "), value)
	if closest := text.Suggest(value, keywords); closest != "" {
		message += "; did you mean " + closest + "?"
	}
	return "", errors.New(message)
}

// prefix parses a network, or an address as the network of that one host.
func prefix(value string) (netip.Prefix, error) {
	if p, err := netip.ParsePrefix(value); err == nil {
		return p, nil
	}
	a, err := netip.ParseAddr(unbracket(value))
	if err != nil || a.Zone() != "" {
		return netip.Prefix{}, fmt.Errorf("%q is not an IP address or a network such as 10.0.0.0/8", value)
	}
	return netip.PrefixFrom(a.Unmap(), a.Unmap().BitLen()), nil
}

func unbracket(value string) string {
	if len(value) >= 2 && value[0] == '[' && strings.IndexByte(value, ']') == len(value)-1 {
		return value[1 : len(value)-1]
	}
	return value
}
