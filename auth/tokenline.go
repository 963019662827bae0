package auth

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/sluicemedia/sluice/internal/base/text"
)

var (
	// lineTail finds the comment or the display name, whichever is first. Rooms and grants contain neither # nor =.
	lineTail      = regexp.MustCompile(`#| (?i:name) ?=`)
	listSeparator = regexp.MustCompile(` ?[,;] ?`)
)

// parseTokenLine parses "TOKEN ROOM,... GRANT,... [name=TEXT] [# comment]".
func parseTokenLine(line string) (token string, rules []rule, name string, err error) {
	token, rest, _ := strings.Cut(strings.Join(strings.Fields(line), " "), " ")
	if tail := lineTail.FindStringIndex(rest); tail != nil {
		if rest[tail[0]] != '#' {
			name, _, _ = strings.Cut(rest[tail[1]:], " # ")
			name = strings.Trim(text.Unquote(strings.TrimSpace(name)), `" `)
		}
		rest = rest[:tail[0]]
	}
	if strings.Contains(rest, " ;") { // "publish ; admin" may be meant as a comment
		return "", nil, "", errors.New("separate rooms and grants with commas, and write a comment after #")
	}
	lists := strings.Fields(listSeparator.ReplaceAllString(rest, ","))
	if len(lists) != 2 {
		return "", nil, "", fmt.Errorf("want three parts, TOKEN ROOM,ROOM GRANT,GRANT, got %d; a display name follows them as name=TEXT, a comment after #", len(lists)+1)
	}
	if !isWellFormed(token) {
		token = text.Unquote(token) // typographic quotes
	}
	if err := checkStaticToken(token); err != nil {
		return "", nil, "", err
	}
	if len(name) > maxIdentity || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return "", nil, "", fmt.Errorf("a name must be at most %d bytes of UTF-8, without control characters", maxIdentity)
	}
	rules, err = parseRules(splitList(lists[0]), splitList(lists[1]))
	return token, rules, name, err
}

func checkStaticToken(token string) error {
	if !isWellFormed(token) || len(token) < minTokenLength || len(token) > maxTokenLength {
		return fmt.Errorf("a token must be %d to %d visible ASCII characters", minTokenLength, maxTokenLength)
	}
	if isJSNull(token) {
		return errors.New("this token is reserved: web pages send it when they have no token")
	}
	return nil
}

// splitList returns at least one item. The list or its items may be quoted.
func splitList(list string) []string {
	items := strings.Split(strings.TrimSuffix(text.Unquote(list), ","), ",")
	for i, item := range items {
		items[i] = text.Unquote(item)
	}
	return items
}

func parseRules(rooms, names []string) ([]rule, error) {
	if len(rooms) > maxLineRooms {
		return nil, fmt.Errorf("more than %d rooms: repeat the token on another line", maxLineRooms)
	}
	grants := map[Grant]bool{}
	var rules []rule
	for _, room := range rooms {
		if !Pattern(room).Valid() {
			return nil, errors.New("the second part lists rooms, separated by commas: each is a room name, or a prefix and an asterisk")
		}
		rules = append(rules, rule{rooms: Pattern(room), grants: grants})
	}
	for _, name := range names {
		grant := Grant(strings.ToLower(name))
		if !grant.isValid() {
			return nil, errors.New("grants are publish, subscribe, record, moderate, admin, call and all, separated by commas")
		}
		grants[grant] = true
	}
	return rules, nil
}
