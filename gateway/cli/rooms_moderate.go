package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/sluicemedia/sluice/internal/base/printable"
)

// moderateCmds holds the subcommands of `sluice rooms` that moderate a call.
type moderateCmds struct {
	Participants struct {
		roomArg   `embed:""`
		pageFlags `embed:""`
	} `cmd:"" help:"List the participants of a call, including those without media. Requires the moderate grant."`
	Remove struct {
		roomArg     `embed:""`
		Participant string `arg:"" help:"ID from sluice rooms participants."`
	} `cmd:"" help:"Remove a participant, and revoke its token in the room. Requires the moderate grant."`
	Mute    muteCmd `cmd:"" help:"Mute the audio of all live publications. Requires the moderate grant."`
	Unmute  muteCmd `cmd:"" help:"Lift the mute of all live publications. Requires the moderate grant."`
	End     roomArg `cmd:"" help:"End a call for everyone. The room keeps its settings and invites. Requires the moderate or admin grant."`
	Waiting struct {
		List  roomArg     `cmd:"" aliases:"ls" help:"List the people who wait, oldest first."`
		Admit decisionCmd `cmd:"" help:"Admit people to the call."`
		Deny  decisionCmd `cmd:"" help:"Turn people away."`
	} `cmd:"" help:"Manage a room's waiting room. Requires the moderate grant."`
}

type muteCmd struct {
	roomArg `embed:""`
	Video   bool     `env:"-" help:"Apply to video instead of audio."`
	Except  []string `placeholder:"IDENTITY" sep:"none" env:"-" help:"Leave this identity's publications as they are. Can be repeated."`
}

type decisionCmd struct {
	roomArg `embed:""`
	IDs     []string `arg:"" optional:"" name:"id" help:"IDs from sluice rooms waiting list."`
	All     bool     `env:"-" help:"Everyone who is waiting."`
}

// moderate runs the subcommand of moderateCmds that kong calls name.
func (c *roomsCmd) moderate(ctx context.Context, name string, stdout, stderr io.Writer) error {
	switch name {
	case "participants":
		return listItems[participantView](ctx, c, c.Participants.path("participants"), url.Values{}, c.Participants.pageFlags, stdout, stderr)
	case "remove":
		return c.remove(ctx, c.Remove.path("participants", c.Remove.Participant), stdout, "participant "+c.Remove.Participant+" was removed")
	case "mute":
		return c.post(ctx, c.Mute.path("mute"), c.Mute.body(true), stdout, "the publications of room "+c.Mute.Room+" were muted")
	case "unmute":
		return c.post(ctx, c.Unmute.path("mute"), c.Unmute.body(false), stdout, "the publications of room "+c.Unmute.Room+" were unmuted")
	case "end":
		return c.post(ctx, c.End.path("end"), nil, stdout, "the call in room "+c.End.Room+" was ended")
	case "waiting list":
		return listItems[waitingView](ctx, c, c.Waiting.List.path("waiting"), url.Values{}, pageFlags{}, stdout, stderr)
	case "waiting admit":
		return c.decide(ctx, "admit", c.Waiting.Admit, stdout, stderr)
	case "waiting deny":
		return c.decide(ctx, "deny", c.Waiting.Deny, stdout, stderr)
	default:
		return fmt.Errorf("rooms %s: no such command", name)
	}
}

func (m muteCmd) body(muted bool) map[string]any {
	body := map[string]any{"except": append([]string{}, m.Except...)}
	if m.Video {
		body["video"] = muted
	} else {
		body["audio"] = muted
	}
	return body
}

// post sends a request whose response has no content, and prints message.
func (c *roomsCmd) post(ctx context.Context, path string, body any, stdout io.Writer, message string) error {
	if _, err := c.call(ctx, http.MethodPost, path, body); err != nil {
		return err
	}
	return c.printStatus(stdout, "%s", printable.String(message))
}

// decide admits or denies people, and lists those whom that applied to.
func (c *roomsCmd) decide(ctx context.Context, decision string, cmd decisionCmd, stdout, stderr io.Writer) error {
	if cmd.All == (len(cmd.IDs) > 0) {
		return &statusError{statusNotRun, errors.New("give either IDs or --all\n" + usageHint("sluice rooms waiting "+decision))}
	}
	text, err := c.call(ctx, http.MethodPost, cmd.path("waiting", decision), struct {
		IDs []string `json:"ids,omitempty"`
		All bool     `json:"all,omitempty"`
	}{cmd.IDs, cmd.All})
	if err != nil {
		return err
	}
	var list listPage
	if err := decodeResponse(text, &list); err != nil {
		return err
	}
	return printList[waitingView](&list, c.JSON, stdout, stderr)
}

type participantView struct {
	Participant, Identity, Name string
	Claimed                     bool
	State                       struct{ Hand any }
}

func (participantView) header() []string { return []string{"ID", "IDENTITY", "PROVED", "HAND", "NAME"} }

func (p participantView) cells() []string {
	return []string{p.Participant, p.Identity, yesNo(p.Identity != "" && !p.Claimed), yesNo(p.State.Hand != nil && p.State.Hand != false), p.Name}
}

type waitingView struct {
	ID, Identity, Name string
	Claimed            bool
	Since              time.Time
}

func (waitingView) header() []string { return []string{"ID", "IDENTITY", "PROVED", "SINCE", "NAME"} }

func (p waitingView) cells() []string {
	return []string{p.ID, p.Identity, yesNo(!p.Claimed), timestamp(p.Since), p.Name}
}
