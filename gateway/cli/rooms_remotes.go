package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"unicode/utf8"
)

// remoteCmds holds the subcommands of `sluice rooms` for sources and destinations.
type remoteCmds struct {
	Sources struct {
		Set struct {
			remoteEndpoint `embed:""`
			OnDemand       bool `env:"-" help:"Connect only while the source is watched."`
		} `cmd:"" help:"Add or replace a source with an rtsp, rtsps or WHEP URL. Its name is that of its publication."`
		Update struct {
			remoteChange `embed:""`
			OnDemand     *bool `negatable:"" env:"-" help:"Connect only while the source is watched."`
		} `cmd:"" help:"Change some settings of a source, and keep the others."`
		remoteCommonCmds `embed:""`
	} `cmd:"" help:"Manage the cameras and servers that a room pulls from."`
	Destinations struct {
		Set struct {
			remoteEndpoint `embed:""`
			Publication    string `placeholder:"NAME" env:"-" help:"Publication to send. By default, the program feed."`
			Disabled       bool   `env:"-" help:"Store the destination, but send nothing."`
		} `cmd:"" help:"Add or replace a destination with an rtmp, rtmps, srt or WHIP URL."`
		Update struct {
			remoteChange `embed:""`
			Publication  *string `placeholder:"NAME" env:"-" help:"Publication to send. Empty: the program feed."`
			Enabled      *bool   `negatable:"" env:"-" help:"Whether to send."`
		} `cmd:"" help:"Change some settings of a destination, and keep the others."`
		remoteCommonCmds `embed:""`
	} `cmd:"" help:"Manage the platforms and servers that a room pushes to."`
}

type remoteCommonCmds struct {
	List   roomArg   `cmd:"" aliases:"ls" help:"List those of a room, with their states."`
	Show   remoteArg `cmd:"" help:"Show the state of one. Its URL and secret are never shown."`
	Delete remoteArg `cmd:"" aliases:"rm" help:"Delete one, and close its connection."`
}

type remoteArg struct {
	roomArg `embed:""`
	Name    string `arg:"" help:"Its name in the room."`
}

// remoteAccess holds what the commands set and update have in common.
type remoteAccess struct {
	remoteArg   `embed:""`
	SecretFile  *string `placeholder:"FILE" env:"-" help:"File with the password, stream key, passphrase or token, or - for stdin."`
	Fingerprint *string `placeholder:"HEX" env:"-" help:"SHA-256 of the only certificate to trust, for a device that has made its own."`
}

type remoteEndpoint struct {
	remoteAccess `embed:""`
	Address      string `arg:"" help:"URL of the stream."`
}

type remoteChange struct {
	remoteAccess `embed:""`
	Address      string `arg:"" optional:"" help:"New URL of the stream. Another scheme, host or port needs the secret again."`
}

// remoteBody is the request of set or update.
type remoteBody struct {
	URL         string  `json:"url,omitzero"`
	Secret      string  `json:"secret,omitzero"`
	Fingerprint *string `json:"fingerprint,omitzero"`
	Publication *string `json:"publication,omitzero"`
	OnDemand    *bool   `json:"on_demand,omitzero"`
	Enabled     *bool   `json:"enabled,omitzero"`
}

// change returns the request of a command that changes a source or destination, without its secret.
func (c *remoteCmds) change(command string) (method string, target remoteAccess, body remoteBody) {
	switch s, d := c.Sources, c.Destinations; command {
	case "sources set":
		return http.MethodPut, s.Set.remoteAccess, remoteBody{URL: s.Set.Address, OnDemand: &s.Set.OnDemand}
	case "sources update":
		return http.MethodPatch, s.Update.remoteAccess, remoteBody{URL: s.Update.Address, OnDemand: s.Update.OnDemand}
	case "destinations set":
		return http.MethodPut, d.Set.remoteAccess, remoteBody{URL: d.Set.Address, Publication: &d.Set.Publication, Enabled: new(!d.Set.Disabled)}
	default:
		return http.MethodPatch, d.Update.remoteAccess, remoteBody{URL: d.Update.Address, Publication: d.Update.Publication, Enabled: d.Update.Enabled}
	}
}

// remotes runs a subcommand of a group, which is sources or destinations.
func (c *roomsCmd) remotes(ctx context.Context, group, name string, stdout, stderr io.Writer) error {
	cmds := c.Sources.remoteCommonCmds
	if group == "destinations" {
		cmds = c.Destinations.remoteCommonCmds
	}
	switch name {
	case "list":
		return listItems[remoteView](ctx, c, cmds.List.path(group), url.Values{}, pageFlags{}, stdout, stderr)
	case "show":
		return c.printResource(ctx, http.MethodGet, cmds.Show.path(group, cmds.Show.Name), nil, &remoteView{}, stdout)
	case "delete":
		return c.remove(ctx, cmds.Delete.path(group, cmds.Delete.Name), stdout, strings.TrimSuffix(group, "s")+" "+cmds.Delete.Name+" was deleted")
	}
	method, set, body := c.change(group + " " + name)
	body.Fingerprint = set.Fingerprint
	if set.SecretFile != nil {
		secret, err := readSecret(ctx, *set.SecretFile, stderr)
		if err == nil && (secret == "" || strings.Contains(secret, "\n") || !utf8.ValidString(secret)) {
			err = errors.New("want one line of UTF-8 text")
		}
		if err != nil {
			return &statusError{statusNotRun, fmt.Errorf("--secret-file: %w", err)}
		}
		body.Secret = secret
	}
	return c.printResource(ctx, method, set.path(group, set.Name), body, &remoteView{}, stdout)
}

type remoteView struct {
	Name, Publication, Target, State, Cause, Detail, Warning, Node, Creator, Fingerprint string

	OnDemand bool `json:"on_demand"`
	Enabled  *bool
	Sealed   bool
}

func (remoteView) header() []string {
	return []string{"NAME", "PUBLICATION", "TARGET", "MODE", "STATE", "CAUSE", "NODE", "DETAIL"}
}

func (r remoteView) cells() []string {
	mode := "always"
	if r.OnDemand {
		mode = "on-demand"
	} else if r.Enabled != nil && !*r.Enabled {
		mode = "disabled"
	}
	return []string{r.Name, r.Publication, r.Target, mode, r.State, r.Cause, r.Node, r.Detail}
}

func (r remoteView) fields() (rows [][]string) {
	for i, cell := range r.cells() {
		rows = append(rows, []string{strings.ToLower(r.header()[i]), cell})
	}
	rows = append(rows, []string{"sealed", yesNo(r.Sealed)}, []string{"creator", r.Creator})
	if r.Fingerprint != "" {
		rows = append(rows, []string{"fingerprint", r.Fingerprint})
	}
	if r.Warning != "" {
		rows = append(rows, []string{"warning", r.Warning})
	}
	return rows
}
