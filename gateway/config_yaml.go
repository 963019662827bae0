package gateway

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/base/printable"
	"github.com/sluicemedia/sluice/internal/base/text"
)

// configFile is a parsed configuration file.
type configFile struct {
	values map[string]string // by setting name, in flag syntax
	lines  map[string]int    // line numbers by setting name
}

// LoadFile parses a configuration file and validates it with [Config.Check]. It ignores
// flags and the environment, and opens no other file.
func LoadFile(path string) (Config, error) {
	file, err := readConfigFile(path)
	if err != nil {
		return Config{}, err
	}
	cfg, err := fromValues(file.values)
	if err != nil {
		return Config{}, fmt.Errorf("%s: %w", path, err)
	}
	cfg.File = path
	var errs []error
	for _, err := range flattenErrors(cfg.Check()) {
		location := path
		if line := file.lineOf(&cfg, err); line > 0 {
			location += ":" + strconv.Itoa(line)
		}
		errs = append(errs, fmt.Errorf("%s: %w", location, err))
	}
	return cfg, errors.Join(errs...)
}

func readConfigFile(path string) (configFile, error) {
	data, err := bounded.ReadFile(path, bounded.MaxConfig)
	if err != nil {
		return configFile{}, fmt.Errorf("config: %w", err)
	}
	return parseFile(path, data)
}

// lineStart matches all of a line before its value. Pasted text has no-break spaces and tabs there, which YAML rejects.
var lineStart = regexp.MustCompile(`(?m)^[ \t\x{a0}-]*([\w-]+:\x{a0}+)?`)

// maxFileErrors limits the faulty keys that are explained, which is slow.
const maxFileErrors = 100

// parseFile parses a configuration file and returns its errors, each prefixed with
// path:line.
func parseFile(path string, data []byte) (configFile, error) {
	file := configFile{values: map[string]string{}, lines: map[string]int{}}
	content, err := text.Normalize(data)
	if at, ok := errors.AsType[*text.LineError](err); ok {
		return file, fmt.Errorf("%s:%d: %w", path, at.Line, at.Err)
	}
	content = lineStart.ReplaceAllStringFunc(content, strings.NewReplacer("\u00a0", " ", "\t", " ").Replace)
	var docs []yaml.Node
	if err := yaml.Load([]byte(strings.ToValidUTF8(content, "\ufffd")), &docs, yaml.WithAllDocuments()); err != nil {
		return file, syntaxError(path, err)
	}
	var errs []error
	for _, doc := range docs {
		body := doc.Content[0]
		if body.Kind != yaml.MappingNode {
			if !isNull(body) {
				errs = append(errs, fmt.Errorf("%s:%d: want lines of the form key: value", path, body.Line))
			}
			continue
		}
		for pair := range slices.Chunk(body.Content, 2) {
			key := pair[0]
			if err := file.add(key.Value, key.Line, pair[1]); err != nil {
				errs = append(errs, fmt.Errorf("%s:%d: %s: %w", path, key.Line, printable.String(key.Value), err))
			}
			if len(errs) >= maxFileErrors {
				return file, errors.Join(errs...)
			}
		}
	}
	return file, errors.Join(errs...)
}

func (f configFile) add(key string, line int, node *yaml.Node) error {
	all := options()
	i := slices.IndexFunc(all, func(o option) bool { return o.name == key })
	switch {
	case i < 0:
		return errors.New("unknown setting" + didYouMean(key))
	case !all[i].inFile:
		return errors.New("cannot be set in the file")
	case f.lines[key] > 0:
		return fmt.Errorf("is already set on line %d", f.lines[key])
	}
	f.lines[key] = line
	if isNull(node) && isList(key) { // all its items are commented out
		return nil
	}
	value, err := scalarOrList(node)
	if err != nil {
		return err
	}
	f.values[key] = value
	if _, err := fromValues(map[string]string{key: value}); err != nil {
		return errors.New(strings.TrimPrefix(err.Error(), "--"+key+": "))
	}
	return nil
}

// errNeedsQuotes is returned for YAML aliases and tags, because unquoted patterns such
// as * and !docker* parse as those.
var errNeedsQuotes = errors.New("write a value that begins with * or ! in quotes")

func syntaxError(path string, err error) error {
	e, ok := errors.AsType[*yaml.LoadError](err)
	switch {
	case !ok:
		return fmt.Errorf("%s: not YAML: %w", path, err)
	case strings.Contains(e.ContextMsg, "alias") || strings.Contains(e.Message, "anchor"):
		return fmt.Errorf("%s:%d: %w", path, e.Mark.Line, errNeedsQuotes)
	case e.ContextMsg != "":
		return fmt.Errorf("%s:%d: %s %s from line %d", path, e.Mark.Line, e.Message, e.ContextMsg, e.ContextMark.Line)
	default:
		return fmt.Errorf("%s:%d: %s", path, e.Mark.Line, e.Message)
	}
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// scalarOrList converts a YAML value to flag syntax, joining list items with commas.
func scalarOrList(n *yaml.Node) (string, error) {
	isBlock := n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0
	switch {
	case n.Kind == yaml.AliasNode || n.Style&yaml.TaggedStyle != 0:
		return "", errNeedsQuotes
	case n.Kind == yaml.MappingNode || n.Anchor != "":
		return "", errors.New("want a plain value or a list of them")
	case isNull(n) || isBlock && strings.TrimSpace(n.Value) == "":
		return "", errors.New("has no value")
	case isBlock:
		return strings.TrimSpace(n.Value), nil
	case n.Kind == yaml.ScalarNode:
		return n.Value, nil
	}
	var items []string
	for _, item := range n.Content {
		if item.Kind == yaml.SequenceNode {
			return "", errors.New("nested lists are not allowed")
		}
		text, err := scalarOrList(item)
		if err != nil {
			return "", err
		}
		items = append(items, text)
	}
	return strings.Join(items, ","), nil
}

// didYouMean returns a suggestion to append to the error for an unknown key, or "". The
// key may be spelled as a flag or an environment variable.
func didYouMean(key string) string {
	var names []string
	for _, o := range options() {
		names = append(names, o.name)
	}
	if closest := text.Suggest(strings.TrimPrefix(key, EnvPrefix+"_"), names); closest != "" {
		return "; did you mean " + closest + "?"
	}
	return ""
}
