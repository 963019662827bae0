package gateway

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"

	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/base/printable"
	"github.com/sluicemedia/sluice/internal/base/text"
)

// configFile is a parsed configuration file.
type configFile struct {
	values map[string]string // by setting name, in flag syntax
	lines  map[string]int    // line numbers by setting name
}

// CheckFile validates a configuration file on its own, without flags or environment.
// Errors include line numbers.
func CheckFile(path string) error {
	_, err := LoadFile(path)
	return err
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

// yamlIndent matches the indentation of a line, including a key and the space after it.
// Text pasted from a web page or indented with tabs has characters there that YAML
// rejects.
var yamlIndent = regexp.MustCompile(`(?m)^[\t\p{Zs}\p{Cf}]*(?:(?:[\w-]+\p{Zs}*:|-)[\t\p{Zs}]+)?`)

func normalizeSpaces(indent string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsSpace(r):
			return ' '
		case unicode.Is(unicode.Cf, r):
			return -1
		default:
			return r
		}
	}, indent)
}

// parseFile parses a configuration file and returns all its errors, each prefixed with
// path:line.
func parseFile(path string, data []byte) (configFile, error) {
	file := configFile{values: map[string]string{}, lines: map[string]int{}}
	content, err := text.Normalize(data)
	if at, ok := errors.AsType[*text.LineError](err); ok {
		return file, fmt.Errorf("%s:%d: %w", path, at.Line, at.Err)
	}
	tokens, err := tokenizeYAML(path, []byte(yamlIndent.ReplaceAllStringFunc(content, normalizeSpaces)))
	if err != nil {
		return file, err
	}
	parsed, err := parser.Parse(tokens, 0)
	if err != nil {
		return file, syntaxError(path, tokens, err)
	}
	var errs []error
	for _, doc := range parsed.Docs {
		pairs, err := topLevel(doc.Body)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s:%d: %w", path, lineOf(doc.Body), err))
		}
		for _, pair := range pairs {
			key := pair.Key.GetToken().Value
			if err := file.add(key, pair); err != nil {
				errs = append(errs, fmt.Errorf("%s:%d: %s: %w", path, lineOf(pair.Key), printable.String(key), err))
			}
		}
	}
	return file, errors.Join(errs...)
}

func (f configFile) add(key string, pair *ast.MappingValueNode) error {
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
	f.lines[key] = lineOf(pair.Key)
	if pair.Value.Type() == ast.NullType && isList(key) { // all its items are commented out
		return nil
	}
	value, err := scalarOrList(pair.Value)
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

func syntaxError(path string, tokens token.Tokens, err error) error {
	if i := slices.IndexFunc(tokens, func(t *token.Token) bool { return t.Type == token.AliasType }); i >= 0 {
		return fmt.Errorf("%s:%d: %w", path, tokens[i].Position.Line, errNeedsQuotes)
	}
	var yamlErr yaml.Error
	if errors.As(err, &yamlErr) && yamlErr.GetToken() != nil {
		return fmt.Errorf("%s:%d: %s", path, yamlErr.GetToken().Position.Line, yamlErr.GetMessage())
	}
	return fmt.Errorf("%s: not YAML: %w", path, err)
}

func topLevel(body ast.Node) ([]*ast.MappingValueNode, error) {
	switch n := body.(type) {
	case nil:
		return nil, nil // empty, or comments only
	case *ast.CommentGroupNode, *ast.NullNode:
		return nil, nil
	case *ast.MappingNode:
		return n.Values, nil
	case *ast.MappingValueNode:
		return []*ast.MappingValueNode{n}, nil
	default:
		return nil, errors.New("want lines of the form key: value")
	}
}

func lineOf(n ast.Node) int {
	if n == nil || n.GetToken() == nil || n.GetToken().Position == nil {
		return 1
	}
	return n.GetToken().Position.Line
}

// scalarOrList converts a YAML value to flag syntax, joining list items with commas.
func scalarOrList(value ast.Node) (string, error) {
	switch n := value.(type) {
	case *ast.StringNode:
		return n.Value, nil
	case *ast.LiteralNode:
		if value := strings.TrimSpace(n.Value.Value); value != "" {
			return value, nil
		}
		return "", errors.New("has no value")
	case *ast.BoolNode, *ast.IntegerNode, *ast.FloatNode:
		return n.GetToken().Value, nil
	case *ast.SequenceNode:
		items := make([]string, 0, len(n.Values))
		for _, item := range n.Values {
			if _, nested := item.(*ast.SequenceNode); nested {
				return "", errors.New("nested lists are not allowed")
			}
			text, err := scalarOrList(item)
			if err != nil {
				return "", err
			}
			items = append(items, text)
		}
		return strings.Join(items, ","), nil
	case *ast.NullNode:
		return "", errors.New("has no value")
	case *ast.AliasNode, *ast.TagNode:
		return "", errNeedsQuotes
	default:
		return "", errors.New("want a plain value or a list of them")
	}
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

// Limits on the structure of a configuration file. The YAML parser stores the
// full path of every node, so its memory grows with the number of nodes times
// the depth and key length. A valid file is a flat map, far below these limits.
const (
	maxYAMLPunctuation = 128 << 10 // limits the lexer, which runs before tokens can be counted
	maxYAMLTokens      = 32 << 10
	maxYAMLStructure   = 512 // keys, collections, documents, anchors and tags
	maxYAMLKeyBytes    = 4 << 10
)

// tokenizeYAML tokenizes a configuration file. It returns an error if the file exceeds
// the limits above.
func tokenizeYAML(path string, text []byte) (token.Tokens, error) {
	exceeded := func(line, limit int, what string) error {
		return fmt.Errorf("%s:%d: more than %d %s: want a few lines of the form key: value", path, line, limit, what)
	}
	var punctuation, structure, keyBytes int
	for i, b := range text {
		if strings.IndexByte(`[]{},:-?&*!|>#%"'`, b) < 0 {
			continue
		}
		punctuation++
		if punctuation > maxYAMLPunctuation {
			return nil, exceeded(bytes.Count(text[:i], []byte("\n"))+1, maxYAMLPunctuation, "punctuation characters")
		}
	}
	tokens := lexer.Tokenize(string(text))
	previous, inExplicitKey := &token.Token{}, false
	for i, t := range tokens {
		switch t.Type {
		case token.CommentType:
			continue
		case token.MappingKeyType:
			structure++
			inExplicitKey = true
		case token.MappingValueType:
			structure++
			keyBytes += len(previous.Value)
			inExplicitKey = false
		case token.SequenceEntryType:
			if previous.Type == token.SequenceEntryType { // a nested list
				structure++
			}
		case token.SequenceStartType, token.MappingStartType, token.AnchorType, token.AliasType, token.TagType,
			token.DocumentHeaderType, token.DocumentEndType:
			structure++
		default:
			if inExplicitKey {
				keyBytes += len(t.Value)
			}
		}
		previous = t
		switch {
		case structure > maxYAMLStructure:
			return nil, exceeded(t.Position.Line, maxYAMLStructure, "keys and levels of nesting")
		case keyBytes > maxYAMLKeyBytes:
			return nil, exceeded(t.Position.Line, maxYAMLKeyBytes, "bytes of keys")
		case i >= maxYAMLTokens:
			return nil, exceeded(t.Position.Line, maxYAMLTokens, "YAML tokens")
		}
	}
	return tokens, nil
}
