package gateway

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"
)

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
		if punctuation++; punctuation > maxYAMLPunctuation {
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
