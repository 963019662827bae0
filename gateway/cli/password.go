package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/internal/base/bounded"
	"github.com/sluicemedia/sluice/internal/base/text"
)

// readSecret returns the text of a file, or of stdin if path is "-", without trailing spaces.
func readSecret(ctx context.Context, path string, stderr io.Writer) (string, error) {
	var data []byte
	var err error
	switch {
	case path == "":
		err = errors.New("the file name is empty")
	case path != "-":
		data, err = bounded.ReadFile(path, bounded.MaxKey)
	case isTerminal(os.Stdin):
		data, err = promptPassword(ctx, stderr)
	default:
		data, err = io.ReadAll(io.LimitReader(os.Stdin, bounded.MaxKey))
	}
	if err != nil {
		return "", err
	}
	content, err := text.Normalize(data)
	return strings.TrimRight(content, " \t\n"), err
}

// readPassword returns the only line of a file, or of stdin if path is "-". Quotes, #
// and all but trailing spaces are part of the password. Errors never quote it.
func readPassword(ctx context.Context, path string, stderr io.Writer) (string, error) {
	switch password, err := readSecret(ctx, path, stderr); {
	case err != nil:
		return "", err
	case password == "":
		return "", errors.New("the password is empty; to remove one, use sluice rooms update ROOM --reset password")
	case strings.Contains(password, "\n") || !utf8.ValidString(password) || len(password) > auth.MaxPassword:
		return "", fmt.Errorf("want one line of UTF-8 text, of at most %d bytes", auth.MaxPassword)
	default:
		return password, nil
	}
}

// promptPassword reads a line from the terminal on stdin, without echo.
func promptPassword(ctx context.Context, stderr io.Writer) ([]byte, error) {
	// In raw mode Ctrl-C is a key that ends the read. As a signal, it would leave the
	// read waiting and the echo off.
	fd := int(os.Stdin.Fd())
	state, err := term.MakeRaw(fd)
	if err != nil {
		return nil, err
	}
	restore := func() { _ = term.Restore(fd, state) } // fails only if the terminal is gone
	defer context.AfterFunc(ctx, restore)()
	_, _ = io.WriteString(stderr, "Password: ") // the password can be typed without the prompt
	line, err := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{os.Stdin, io.Discard}, "").ReadPassword("")
	restore()
	_, _ = io.WriteString(stderr, "\n")
	if errors.Is(err, io.EOF) {
		err = errors.New("interrupted")
	}
	return []byte(line), err
}
