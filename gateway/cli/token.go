package cli

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/internal/base/bounded"
)

// tokenCmd holds the flags of `sluice token`.
type tokenCmd struct {
	KeyFile string   `placeholder:"FILE" env:"-" help:"Signing secret or PEM private key. Nodes verify with the same secret or the public key (--auth-key-file)."`
	Room    []string `placeholder:"PATTERN,..." env:"-" help:"Room name, or a prefix followed by an asterisk: studio, event-*, *."`

	Publish   bool `env:"-" help:"Grant publishing to these rooms."`
	Subscribe bool `env:"-" help:"Grant playing these rooms."`
	Record    bool `env:"-" help:"Grant recording these rooms."`
	Moderate  bool `env:"-" help:"Grant kicking, muting, locking and selecting the program feed."`
	Admin     bool `env:"-" help:"Grant creating, changing and ending these rooms, and reading all lists."`
	Call      bool `env:"-" help:"Grant receiving calls, and calling and seeing the presence of the identities that --room matches."`
	All       bool `env:"-" help:"Include every grant for these rooms."`

	Identity string        `placeholder:"NAME" env:"-" help:"Identity of the token's holder. A client takes over the publications of the same identity."`
	Name     string        `placeholder:"TEXT" env:"-" help:"Display name shown to other participants."`
	TTL      time.Duration `name:"ttl" default:"1h" env:"-" help:"Lifetime of the token, up to --max-lifetime. Sessions opened with the token end when it expires."`
	MaxLife  time.Duration `name:"max-lifetime" default:"24h" env:"-" help:"The --auth-max-lifetime of the nodes."`
	Issuer   string        `placeholder:"TEXT" env:"-" help:"The iss claim, if the nodes require one."`
	Audience []string      `placeholder:"TEXT,..." env:"-" help:"The aud claim, if the nodes require one."`
}

// runToken runs `sluice token`. It writes only the token to stdout. The exit status is
// 2 if the command line or the key file is invalid.
func runToken(cmd tokenCmd, stdout, stderr io.Writer) error {
	claims, err := cmd.claims(time.Now())
	if err != nil {
		return &statusError{statusNotRun, err}
	}
	keys, err := readKeys(cmd.KeyFile)
	if err != nil {
		return &statusError{statusNotRun, err}
	}
	if warning := keys.Warning(); warning != "" {
		_, _ = fmt.Fprintf(stderr, "warning: %s: %s\n", cmd.KeyFile, warning) // a lost warning must not fail the command
	}
	token, err := keys.WithPolicy(auth.Policy{MaxLife: cmd.MaxLife}).Mint(claims)
	if errors.Is(err, auth.ErrNoKey) {
		err = fmt.Errorf("--key-file: %s has only public keys: signing requires the private key", cmd.KeyFile)
	}
	if err != nil {
		return &statusError{statusNotRun, err}
	}
	_, err = fmt.Fprintln(stdout, token)
	return err
}

func (cmd *tokenCmd) claims(now time.Time) (auth.Claims, error) {
	c := auth.Claims{Issuer: cmd.Issuer, Audience: cmd.Audience, Identity: cmd.Identity, Name: cmd.Name, Issued: now, Expires: now.Add(cmd.TTL)}
	for _, g := range []struct {
		wanted bool
		grant  auth.Grant
	}{{cmd.Publish, auth.Publish}, {cmd.Subscribe, auth.Subscribe}, {cmd.Record, auth.Record}, {cmd.Moderate, auth.Moderate}, {cmd.Admin, auth.Admin}, {cmd.Call, auth.Call}, {cmd.All, auth.All}} {
		if g.wanted {
			c.Can = append(c.Can, g.grant)
		}
	}
	for _, room := range cmd.Room {
		c.Rooms = append(c.Rooms, auth.Pattern(room))
		if !auth.Pattern(room).Valid() {
			return c, fmt.Errorf("--room %q: want a room name (1 to 64 of A-Z a-z 0-9 . _ -, no leading dot), or a prefix followed by an asterisk", room)
		}
	}
	var missing []string
	for _, required := range []struct {
		given bool
		flag  string
	}{
		{cmd.KeyFile != "", "--key-file FILE"},
		{cmd.Identity != "", "--identity NAME"},
		{len(c.Rooms) > 0, "--room NAME, --room 'PREFIX*' or --room '*'"},
		{len(c.Can) > 0, "one or more of --publish --subscribe --record --moderate --admin --call, or --all"},
	} {
		if !required.given {
			missing = append(missing, required.flag)
		}
	}
	switch {
	case len(missing) > 0:
		return c, fmt.Errorf("missing flags:\n  %s\n%s", strings.Join(missing, "\n  "), usageHint("sluice token"))
	case cmd.TTL < time.Second || cmd.TTL > cmd.MaxLife:
		return c, fmt.Errorf("--ttl %v: nodes accept lifetimes of 1s to %v; if their --auth-max-lifetime is longer, set --max-lifetime", cmd.TTL, cmd.MaxLife)
	}
	return c, nil
}

func readKeys(path string) (*auth.Keys, error) {
	file, err := bounded.ReadFile(path, bounded.MaxKey)
	if err != nil {
		return nil, fmt.Errorf("--key-file: %w", err)
	}
	keys, err := auth.ParseKeys(file)
	if err != nil {
		return nil, fmt.Errorf("--key-file: %s: %w", path, err)
	}
	return keys, nil
}
