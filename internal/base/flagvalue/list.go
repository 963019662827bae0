package flagvalue

import (
	"errors"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/sluicemedia/sluice/internal/base/text"
)

// canonicalList trims the items of a list and drops empty ones.
func canonicalList(v *kong.Value, raw string) (string, error) {
	kind, keywords := strings.TrimSuffix(v.Tag.PlaceHolder, ",..."), v.Tag.Has("keywords")
	keywords = keywords || kind == "TYPE" || kind == "PROFILE"
	// Names, patterns and text can contain brackets or spaces, or be an off word.
	verbatim := !keywords && (kind == "NAME" || kind == "TEXT" || kind == "PATTERN")
	list := text.Trim(raw)
	if kind != "TEXT" {
		list = clean(list)
	}
	if !verbatim || kind == "PATTERN" || strings.HasPrefix(list, `["`) {
		list = unbracket(list)
	}
	// For events, empty means all. A host can be named "none".
	if v.Default == "" && !verbatim && kind != "TYPE" && kind != "HOST" && list != "0" && isOff(list) {
		return "", nil
	}
	var items []string
	for _, part := range kong.SplitEscaped(strings.ReplaceAll(list, "\n", ","), ',') {
		item, err := canonicalItem(v, text.Trim(part), kind)
		if err != nil {
			return "", err
		}
		if keywords {
			item = strings.ToLower(item)
		}
		if item != "" {
			items = append(items, item)
		}
	}
	return kong.JoinEscaped(items, ','), nil
}

func canonicalItem(v *kong.Value, item, kind string) (string, error) {
	value := clean(item)
	switch {
	case kind == "TEXT" || item == "":
		return item, nil
	case kind == "ORIGIN" && (value == "self" || value == "none"): // CSP keywords need the quotes that YAML and shells remove
		return "'" + value + "'", nil
	case kind == "HOST":
		return unbracket(value), nil
	case kind == "URL" && strings.Contains(value, " "):
		return "", errors.New("a URL has a space: separate URLs with commas")
	case IsPath(kind):
		return path(item), nil
	case kind == "URL=FILE" && strings.Contains(value, "="):
		i := strings.LastIndexByte(value, '=') // a query contains some too
		return clean(value[:i]) + "=" + path(value[i+1:]), nil
	case kind == "CLAIM[=PREFIX]" && strings.Contains(value, "="):
		claim, prefix, _ := strings.Cut(value, "=")
		return clean(claim) + "=" + clean(prefix), nil
	default:
		return canonicalScalar(v, v.Target.Type().Elem(), value)
	}
}
