package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/printable"
)

// roomsCmd holds the subcommands of `sluice rooms`.
type roomsCmd struct {
	apiClient `embed:""`

	List struct {
		pageFlags `embed:""`
	} `cmd:"" aliases:"ls" help:"List the rooms that the token administers."`
	Create struct {
		Room         *string `arg:"" optional:"" help:"Name of the room: 1 to 64 of A-Z a-z 0-9 . _ - without a leading dot. If omitted, one is generated."`
		roomSettings `embed:""`
	} `cmd:"" help:"Create a permanent room, and show it. Unlike a room that a publisher creates, it stays when it is empty."`
	Show   roomArg `cmd:"" help:"Show a room's state, settings and URLs."`
	Update struct {
		roomArg      `embed:""`
		roomSettings `embed:""`
		Reset        []string `placeholder:"SETTING,..." enum:"${room_settings}" env:"-" help:"Settings to restore to their defaults. This is how to remove the password. Resetting dvr erases the DVR video."`
	} `cmd:"" help:"Change a room's settings, and show it. Other settings are kept, and the room becomes permanent. The moderate grant is enough for --locked, --program, --program-audio, --backup and the mix."`
	Delete   roomArg `cmd:"" aliases:"rm" help:"Delete a room, end its sessions, and erase its DVR video. Recordings stay."`
	Sessions struct {
		roomArg   `embed:""`
		State     *string `enum:"connecting,live,silent,ended" env:"-" help:"List only sessions in this state. Ended sessions are listed only with ended, for one minute."`
		pageFlags `embed:""`
	} `cmd:"" help:"List a room's publishers and viewers, oldest first."`
	Kick struct {
		roomArg `embed:""`
		Session string `arg:"" help:"ID from sluice rooms sessions."`
	} `cmd:"" help:"End a session, and revoke its token in the room. A static token stays valid. Requires the moderate grant."`
	moderateCmds `embed:""`
	remoteCmds   `embed:""`
	Invite       struct {
		Create inviteCreateCmd `cmd:"" help:"Create an invite and print its links. They are not shown again."`
		List   struct {
			roomArg   `embed:""`
			pageFlags `embed:""`
		} `cmd:"" aliases:"ls" help:"List a room's unexpired invites."`
		Revoke struct {
			roomArg `embed:""`
			ID      string `arg:"" name:"id" help:"ID from sluice rooms invite list."`
		} `cmd:"" aliases:"rm" help:"Revoke an invite, and end the sessions of its guests."`
	} `cmd:"" help:"Manage the links that admit guests to a room. Requires the moderate or admin grant."`
	Keys keysCmd `cmd:"" help:"Manage the stream keys with which encoders publish to a room."`
	DVR  dvrCmd  `cmd:"" name:"dvr" help:"List, erase and download the DVR video of a room."`
}

// roomArg is the first argument of the commands that act on one room.
type roomArg struct {
	Room string `arg:"" help:"Name of the room."`
}

// path returns the API path of the room, followed by segments.
func (r roomArg) path(segments ...string) string {
	path := []string{"/v1/rooms", url.PathEscape(r.Room)}
	for _, segment := range segments {
		path = append(path, url.PathEscape(segment))
	}
	return strings.Join(path, "/")
}

// inviteCreateCmd holds the flags of `sluice rooms invite create`.
type inviteCreateCmd struct {
	roomArg `embed:""`
	Name    string         `placeholder:"TEXT" env:"-" help:"Label for the list of invites."`
	Grants  []string       `placeholder:"GRANT,..." enum:"publish,subscribe" env:"-" help:"What guests may do. By default, all that the room's --guests and the token allow."`
	TTL     *time.Duration `name:"ttl" xor:"expiry" placeholder:"DURATION" env:"-" help:"Lifetime of the invite, at most 366d. By default, 7d."`
	Expires *time.Time     `xor:"expiry" placeholder:"TIME" env:"-" help:"When the invite expires, such as 2030-01-31T18:00:00Z."`
}

// run runs the subcommand that kong calls name.
func (c *roomsCmd) run(ctx context.Context, name string, stdout, stderr io.Writer) error {
	name, _, _ = strings.Cut(name, " <")
	if group, command, _ := strings.Cut(name, " "); group == "sources" || group == "destinations" {
		return c.remotes(ctx, group, command, stdout, stderr)
	}
	switch name {
	case "list":
		return listItems[roomView](ctx, c, "/v1/rooms", url.Values{}, c.List.pageFlags, stdout, stderr)
	case "create":
		return c.create(ctx, stdout, stderr)
	case "show":
		return c.show(ctx, stdout)
	case "update":
		return c.update(ctx, stdout, stderr)
	case "delete":
		if err := c.announce(ctx, erasure{room: c.Delete.Room}, stderr); err != nil {
			return err
		}
		return c.remove(ctx, c.Delete.path(), stdout, "room "+c.Delete.Room+" was deleted")
	case "sessions":
		query := url.Values{}
		if c.Sessions.State != nil {
			query.Set("state", *c.Sessions.State)
		}
		return listItems[sessionView](ctx, c, c.Sessions.path("sessions"), query, c.Sessions.pageFlags, stdout, stderr)
	case "kick":
		return c.remove(ctx, c.Kick.path("sessions", c.Kick.Session), stdout, "session "+c.Kick.Session+" was kicked")
	case "keys create", "keys list", "keys delete":
		return c.runKeys(ctx, name, stdout, stderr)
	case "dvr list", "dvr erase", "dvr clip", "dvr adopt", "dvr erase-orphans":
		return c.runDVR(ctx, name, stdout, stderr)
	case "invite create":
		return c.createInvite(ctx, stdout)
	case "invite list":
		return listItems[inviteView](ctx, c, c.Invite.List.path("invites"), url.Values{}, c.Invite.List.pageFlags, stdout, stderr)
	case "invite revoke":
		revoke := c.Invite.Revoke
		return c.remove(ctx, revoke.path("invites", revoke.ID), stdout, "invite "+revoke.ID+" was revoked")
	default:
		return c.moderate(ctx, name, stdout, stderr)
	}
}

func listItems[T tableRow](ctx context.Context, c *roomsCmd, path string, query url.Values, flags pageFlags, stdout, stderr io.Writer) error {
	list, err := c.fetchList(ctx, path, query, flags)
	if err != nil {
		return err
	}
	return printList[T](list, c.JSON, stdout, stderr)
}

// show prints a room, and explains a problem of its stream.
func (c *roomsCmd) show(ctx context.Context, stdout io.Writer) error {
	var room roomView
	if err := c.printResource(ctx, http.MethodGet, c.Show.path(), nil, &room, stdout); err != nil {
		return err
	}
	if c.JSON || !room.Live || valueText(room.Health) == "good" {
		return nil
	}
	text, err := c.call(ctx, http.MethodGet, c.Show.path("health"), nil)
	if err != nil {
		return err
	}
	var health struct{ Evidence, Remedy string }
	if err := decodeResponse(text, &health); err != nil {
		return err
	}
	_, err = fmt.Fprintf(stdout, "\n%s\n%s\n", printable.String(health.Evidence), printable.String(health.Remedy))
	return err
}

func (c *roomsCmd) create(ctx context.Context, stdout, stderr io.Writer) error {
	body, err := c.Create.patch(ctx, nil, stderr)
	if err != nil {
		return &statusError{statusNotRun, err}
	}
	if c.Create.Room != nil {
		body["name"] = *c.Create.Room
	}
	return c.saveRoom(ctx, http.MethodPost, "/v1/rooms", body, stdout, stderr)
}

func (c *roomsCmd) update(ctx context.Context, stdout, stderr io.Writer) error {
	body, err := c.Update.patch(ctx, c.Update.Reset, stderr)
	if err == nil && len(body) == 0 {
		err = errors.New("no setting to change was given\n" + usageHint("sluice rooms update"))
	}
	if err != nil {
		return &statusError{statusNotRun, err}
	}
	if keep := c.Update.DVR; keep != nil || slices.Contains(c.Update.Reset, "dvr") {
		e := erasure{room: c.Update.Room}
		if keep != nil {
			e.before = time.Now().Add(-*keep)
		}
		if err := c.announce(ctx, e, stderr); err != nil {
			return err
		}
	}
	return c.saveRoom(ctx, http.MethodPatch, c.Update.path(), body, stdout, stderr)
}

// saveRoom sends settings and prints the room. It says so if a new password keeps no viewer out.
func (c *roomsCmd) saveRoom(ctx context.Context, method, path string, body map[string]any, stdout, stderr io.Writer) error {
	var room roomView
	if err := c.printResource(ctx, method, path, body, &room, stdout); err != nil {
		return err
	}
	if body["password"] != nil && room.Public {
		_, _ = fmt.Fprintln(stderr, "warning: the room is public, so anyone can watch without the password. To require it, update the room with --no-public.")
	}
	return nil
}

func (c *roomsCmd) createInvite(ctx context.Context, stdout io.Writer) error {
	flags := c.Invite.Create
	if flags.Grants != nil && len(flags.Grants) == 0 { // an empty variable must not select the default
		return &statusError{statusNotRun, errors.New("--grants: want publish, subscribe or both")}
	}
	if flags.TTL != nil {
		flags.Expires = new(time.Now().Add(*flags.TTL))
	}
	body := struct {
		Name    string     `json:"name,omitempty"`
		Grants  []string   `json:"grants,omitempty"`
		Expires *time.Time `json:"expires,omitempty"`
	}{flags.Name, flags.Grants, flags.Expires}
	return c.printResource(ctx, http.MethodPost, flags.path("invites"), body, &inviteView{}, stdout)
}

// printResource sends a request, and prints the response as JSON or as the fields of view.
func (c *roomsCmd) printResource(ctx context.Context, method, path string, body any, view interface{ fields() [][]string }, stdout io.Writer) error {
	text, err := c.call(ctx, method, path, body)
	if err != nil {
		return err
	}
	if err := decodeResponse(text, view); err != nil {
		return err
	}
	if c.JSON {
		_, err := fmt.Fprintf(stdout, "%s\n", bytes.TrimSpace(text))
		return err
	}
	return writeTable(stdout, view.fields())
}

// remove deletes a resource and prints message.
func (c *roomsCmd) remove(ctx context.Context, path string, stdout io.Writer, message string) error {
	if _, err := c.call(ctx, http.MethodDelete, path, nil); err != nil {
		return err
	}
	return c.printStatus(stdout, "%s", printable.String(message))
}
