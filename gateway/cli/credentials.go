package cli

import (
	"fmt"
	"path/filepath"

	"github.com/sluicemedia/sluice/internal/base/bounded"
)

const lostKeyHint = `If admin.txt is lost, the admin key is also in keys.txt: the first word of the line with "* all"`

// credentials holds the flags with which every client command gets its bearer token.
type credentials struct {
	Token     string `placeholder:"TOKEN" help:"Bearer token. Prefer the variable or a file, which other users cannot see in the process list."`
	TokenFile string `placeholder:"FILE" env:"-" help:"File that contains the bearer token. It overrides --token."`
}

// token returns the bearer token, or "" if there is none.
func (c *credentials) token() (string, error) {
	if c.TokenFile == "" {
		return c.Token, nil
	}
	token, err := bounded.ReadToken(c.TokenFile)
	if name := filepath.Base(c.TokenFile); err != nil && (name == "admin.txt" || name == "keys.txt") {
		err = fmt.Errorf("%w. %s", err, lostKeyHint)
	}
	if err != nil {
		return "", &statusError{statusNotRun, fmt.Errorf("--token-file: %w", err)}
	}
	return token, nil
}

// tokenHint tells the user where a rejected token came from, or how to provide one.
func (c *credentials) tokenHint(token string) string {
	switch {
	case token == "" && c.TokenFile != "":
		return "The --token-file is empty."
	case token == "":
		return "Set SLUICE_TOKEN or pass --token-file FILE."
	case c.TokenFile != "":
		return "The token is from --token-file, which overrides SLUICE_TOKEN."
	default:
		return "The token is from SLUICE_TOKEN or --token; --token-file overrides them."
	}
}
