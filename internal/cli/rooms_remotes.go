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
		remoteCommonCmds `embed:""`
	} `cmd:"" help:"Manage the cameras and servers that a room pulls from."`
	Destinations struct {
		Set struct {
			remoteEndpoint `embed:""`
			Publication    string `placeholder:"NAME" env:"-" help:"Publication to send. By default, the program."`
			Disabled       bool   `env:"-" help:"Store the destination, but send nothing."`
		} `cmd:"" help:"Add or replace a destination with an rtmp, rtmps, srt or WHIP URL."`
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

type remoteEndpoint struct {
	remoteArg  `embed:""`
	Address    string  `arg:"" help:"URL of the stream."`
	SecretFile *string `placeholder:"FILE" env:"-" help:"File with the password, stream key, passphrase or token, or - for stdin."`
}

// remotes runs a subcommand of a group, which is sources or destinations.
func (c *roomsCmd) remotes(ctx context.Context, group, name string, stdout, stderr io.Writer) error {
	cmds, set, body := c.Sources.remoteCommonCmds, c.Sources.Set.remoteEndpoint, map[string]any{"on_demand": c.Sources.Set.OnDemand}
	if d := c.Destinations; group == "destinations" {
		cmds, set, body = d.remoteCommonCmds, d.Set.remoteEndpoint, map[string]any{"publication": d.Set.Publication, "enabled": !d.Set.Disabled}
	}
	switch name {
	case "list":
		return listItems[remoteView](ctx, c, cmds.List.path(group), url.Values{}, pageFlags{}, stdout, stderr)
	case "show":
		return c.printResource(ctx, http.MethodGet, cmds.Show.path(group, cmds.Show.Name), nil, &remoteView{}, stdout)
	case "delete":
		return c.remove(ctx, cmds.Delete.path(group, cmds.Delete.Name), stdout, strings.TrimSuffix(group, "s")+" "+cmds.Delete.Name+" was deleted")
	}
	body["url"] = set.Address
	if set.SecretFile != nil {
		secret, err := readSecret(ctx, *set.SecretFile, stderr)
		if err == nil && (secret == "" || strings.Contains(secret, "\n") || !utf8.ValidString(secret)) {
			err = errors.New("want one line of UTF-8 text")
		}
		if err != nil {
			return &statusError{statusNotRun, fmt.Errorf("--secret-file: %w", err)}
		}
		body["secret"] = secret
	}
	return c.printResource(ctx, http.MethodPut, set.path(group, set.Name), body, &remoteView{}, stdout)
}

type remoteView struct {
	Name, Publication, Target, State, Cause, Node, Creator string

	OnDemand bool `json:"on_demand"`
	Enabled  *bool
	Sealed   bool
}

func (remoteView) header() []string {
	return []string{"NAME", "PUBLICATION", "TARGET", "MODE", "STATE", "CAUSE", "NODE"}
}

func (r remoteView) cells() []string {
	mode := "always"
	if r.OnDemand {
		mode = "on-demand"
	} else if r.Enabled != nil && !*r.Enabled {
		mode = "disabled"
	}
	return []string{r.Name, r.Publication, r.Target, mode, r.State, r.Cause, r.Node}
}

func (r remoteView) fields() (rows [][]string) {
	for i, cell := range r.cells() {
		rows = append(rows, []string{strings.ToLower(r.header()[i]), cell})
	}
	return append(rows, []string{"sealed", yesNo(r.Sealed)}, []string{"creator", r.Creator})
}
