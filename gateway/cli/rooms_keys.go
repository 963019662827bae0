package cli

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"time"
)

// keysCmd holds the subcommands of `sluice rooms keys`.
type keysCmd struct {
	Create struct {
		roomArg `embed:""`
		Name    string `placeholder:"TEXT" env:"-" help:"Label for the list of keys."`
	} `cmd:"" help:"Create a stream key and print its secret. It is not shown again."`
	List   roomArg `cmd:"" aliases:"ls" help:"List a room's stream keys."`
	Delete struct {
		roomArg `embed:""`
		ID      string `arg:"" name:"id" help:"ID from sluice rooms keys list."`
	} `cmd:"" aliases:"rm" help:"Delete a stream key, and end its sessions."`
}

// runKeys runs the subcommand of keysCmd that kong calls name.
func (c *roomsCmd) runKeys(ctx context.Context, name string, stdout, stderr io.Writer) error {
	switch k := c.Keys; name {
	case "keys create":
		return c.printResource(ctx, http.MethodPost, k.Create.path("keys"), map[string]string{"name": k.Create.Name}, &streamKeyView{}, stdout)
	case "keys delete":
		return c.remove(ctx, k.Delete.path("keys", k.Delete.ID), stdout, "key "+k.Delete.ID+" was deleted")
	default:
		return listItems[streamKeyView](ctx, c, k.List.path("keys"), url.Values{}, pageFlags{}, stdout, stderr)
	}
}

// streamKeyView is a stream key of the API. Only a new one has Secret.
type streamKeyView struct {
	ID, Room, Name, Creator, Secret string
	Created                         time.Time
}

func (streamKeyView) header() []string { return []string{"ID", "CREATED", "CREATOR", "NAME"} }

func (k streamKeyView) cells() []string {
	return []string{k.ID, timestamp(k.Created), k.Creator, k.Name}
}

func (k streamKeyView) fields() [][]string {
	return [][]string{{"id", k.ID}, {"room", k.Room}, {"name", k.Name}, {"secret", k.Secret}}
}
