package events

import (
	"encoding/json"
	"errors"
	"fmt"

	"golang.org/x/time/rate"

	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

const (
	commandRate  = 100 // per second
	commandBurst = 300
	maxRef       = 64 // bytes
)

// ErrCommand means that a client's message is not a valid command.
var ErrCommand = errors.New("events: not a command")

// command is a message from a client.
type command struct {
	Type  string          `json:"type"` // message, state, ping
	Ref   string          `json:"ref"`  // echoed in the reply
	State json.RawMessage `json:"state"`
	Draft
}

// reply is the response to a command. It is not an event and has no sequence number of
// its own.
type reply struct {
	Type    string `json:"type"` // ack, pong, error
	Ref     string `json:"ref,omitempty"`
	ID      string `json:"id,omitempty"`  // of the message
	Seq     uint64 `json:"seq,omitempty"` // of its event
	Problem any    `json:"problem,omitempty"`
}

// Commands executes the commands of one client, on a WebSocket or another transport. It
// is not safe for concurrent use.
type Commands struct {
	hooks   Socket
	limiter *rate.Limiter
}

// NewCommands returns a Commands that uses the functions of s.
func NewCommands(s Socket) *Commands { return &Commands{s, rate.NewLimiter(commandRate, commandBurst)} }

// Execute executes a command and returns the encoded reply. The error is
// ErrTooManyMessages if the client sends far too much and should be disconnected.
func (c *Commands) Execute(message []byte, isText bool) ([]byte, error) {
	if !c.limiter.Allow() {
		return nil, ErrTooManyMessages
	}
	return c.execute(message, isText).encode()
}

// Refusal returns the encoded reply that reports err without referring to a command.
func (c *Commands) Refusal(err error) ([]byte, error) {
	return reply{Type: "error", Problem: c.hooks.Problem(err)}.encode()
}

func (r reply) encode() ([]byte, error) {
	text, err := json.Marshal(r)
	if err != nil {
		return nil, fmt.Errorf("events: encode a reply: %w", err)
	}
	return text, nil
}

func (c *Commands) execute(message []byte, isText bool) reply {
	cmd, err := parseCommand(message, isText)
	switch {
	case err != nil:
	case cmd.Type == "ping":
		return reply{Type: "pong", Ref: cmd.Ref}
	case cmd.Type == "state" && c.hooks.SetState == nil:
		err = ErrNotParticipant
	case cmd.Type == "state":
		if err = c.hooks.SetState(cmd.State); err == nil {
			return reply{Type: "ack", Ref: cmd.Ref}
		}
	default:
		var e Event
		if e, err = c.hooks.Send(cmd.Draft); err == nil {
			var m Message
			if err = json.Unmarshal(e.Data, &m); err == nil {
				return reply{Type: "ack", Ref: cmd.Ref, ID: m.ID, Seq: e.Seq}
			}
		}
	}
	return reply{Type: "error", Ref: cmd.Ref, Problem: c.hooks.Problem(err)}
}

func parseCommand(message []byte, isText bool) (command, error) {
	var cmd command
	if !isText {
		return cmd, fmt.Errorf("%w: send text", ErrCommand)
	}
	if err := jsonbody.Decode(message, &cmd); err != nil {
		return command{}, fmt.Errorf("%w: %w", ErrCommand, err)
	}
	switch {
	case len(cmd.Ref) > maxRef:
		return command{}, fmt.Errorf("%w: ref is at most %d bytes", ErrCommand, maxRef)
	case cmd.Type != "message" && cmd.Type != "state" && cmd.Type != "ping":
		return cmd, fmt.Errorf("%w: type is message, state or ping", ErrCommand)
	}
	return cmd, nil
}
