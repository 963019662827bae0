package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/room"
)

// roomSettings holds the flags of `sluice rooms create` and `update`, which are the
// writable fields of a room. A flag that is not given is nil, and is not sent.
type roomSettings struct {
	Title  *string `json:"title,omitzero" placeholder:"TEXT" env:"-" help:"Title that viewers see, of up to 128 bytes."`
	Poster *string `json:"poster,omitzero" placeholder:"URL" env:"-" help:"Image for the player, the start page and link previews."`
	Listed *bool   `json:"listed,omitzero" negatable:"" env:"-" help:"Show the room on the start page while it is public."`

	PasswordFile    *string  `json:"-" placeholder:"FILE" env:"-" help:"File with the password that guests join with, on one line. With -, it is read from stdin, without echo on a terminal."`
	Public          *bool    `json:"public,omitzero" negatable:"" env:"-" help:"Allow playing without a token."`
	Locked          *bool    `json:"locked,omitzero" negatable:"" env:"-" help:"Admit only moderators. Current participants stay."`
	Guests          []string `json:"guests,omitzero" placeholder:"GRANT,..." enum:"publish,subscribe" env:"-" help:"Grants that the password or an invite gives. By default, subscribe. A meeting needs both."`
	Members         []string `json:"members,omitzero" placeholder:"TEXT,..." env:"-" help:"Identities that need no password, up to 1000. The list replaces the current one."`
	MemberProof     *string  `json:"member_proof,omitzero" enum:"token,name" env:"-" help:"Whether members need a token, or only their identity. By default, the node's --member-proof."`
	Wait            *bool    `json:"wait,omitzero" negatable:"" env:"-" help:"Allow viewers to connect before the publisher."`
	Conflict        *string  `json:"conflict,omitzero" enum:"reject,replace" env:"-" help:"What to do with a second publisher of a live publication. By default, reject."`
	Program         *string  `json:"program,omitzero" placeholder:"NAME" env:"-" help:"Publication for viewers that name none. Only the backup replaces it. By default, main or the first to go live."`
	Record          *string  `json:"record,omitzero" enum:"off,auto" env:"-" help:"With auto, every publication is recorded. By default, off."`
	MaxPublications *int     `json:"max_publications,omitzero" placeholder:"N" env:"-" help:"Maximum number of publications. 0: the node's limit."`
	MaxViewers      *int     `json:"max_viewers,omitzero" placeholder:"N" env:"-" help:"Maximum number of viewers. 0: the node's limit."`
	History         *int     `json:"history,omitzero" placeholder:"N" env:"-" help:"Number of messages kept for later readers, up to 1000. 0: the node's default. -1: none."`

	Transcode    *string     `json:"transcode,omitzero" enum:"off,auto" env:"-" help:"With auto, smaller sizes and other codecs are made for viewers that need them. By default, off."`
	HLS          *bool       `json:"hls,omitzero" negatable:"" env:"-" help:"Serve the program feed as HLS too."`
	RTSP         *bool       `json:"rtsp,omitzero" negatable:"" env:"-" help:"Let viewers play by RTSP, on nodes with --rtsp."`
	Latency      *string     `json:"latency,omitzero" enum:"auto,lowest,smooth" env:"-" help:"Whether new WebRTC viewers get the lowest delay, or a buffer against jitter. By default, auto."`
	Backup       *string     `json:"backup,omitzero" placeholder:"NAME" env:"-" help:"Publication that replaces the program feed while that sends nothing."`
	ProgramAudio *string     `json:"program_audio,omitzero" placeholder:"NAME" env:"-" help:"Publication that supplies the audio of the program feed. By default, the one that supplies its video."`
	Mix          mixSettings `json:"mix,omitzero" embed:"" prefix:"mix-"`

	DVR             *time.Duration `json:"-" name:"dvr" placeholder:"DURATION" env:"-" help:"DVR window: keep this much video for rewinding, replay and clips, from 1m to 31d. It turns --hls on. A shorter window erases older video, and --reset dvr erases all of it."`
	DVRViewers      *bool          `json:"-" name:"dvr-viewers" negatable:"" env:"-" help:"Let viewers watch the DVR video, which otherwise requires the record grant. Either form turns --hls on, and --dvr with 2h if that is off."`
	ReconnectWindow *time.Duration `json:"-" placeholder:"DURATION" env:"-" help:"How long HLS, destinations and recordings continue without a publisher, from 30s to 30m. By default, 30s."`
	Captions        *string        `json:"captions,omitzero" placeholder:"LANGUAGE" env:"-" help:"Language of the CEA-608 captions that the encoder embeds, such as en. HLS then offers them."`

	Direct      *string `json:"direct,omitzero" enum:"off,auto" env:"-" help:"With auto, small calls connect peer to peer, and participants learn each other's addresses. By default, off."`
	WaitingRoom *bool   `json:"waiting_room,omitzero" negatable:"" env:"-" help:"Let a moderator admit each participant."`
	E2EE        *bool   `json:"e2ee,omitzero" name:"e2ee" negatable:"" env:"-" help:"Encrypt calls end to end, which rules out recording, transcoding and HLS."`
}

// mixSettings holds the fields of a room's mix. Setting any of them turns it on.
type mixSettings struct {
	Layout  *string  `json:"layout,omitzero" enum:"grid,pip" env:"-" help:"Compose publications into one, as a grid or picture-in-picture."`
	Sources []string `json:"sources,omitzero" placeholder:"NAME,..." env:"-" help:"Publications in the mix, up to 9. By default, all live ones."`
	Name    *string  `json:"name,omitzero" placeholder:"NAME" env:"-" help:"Publication under which the mix appears. By default, mix."`
	Height  *int     `json:"height,omitzero" placeholder:"N" env:"-" help:"Height of the mix in pixels, from 180 to 1080. By default, 720."`
}

// roomSettingNames returns the settings that --reset takes.
func roomSettingNames() (names []string) {
	for field := range reflect.TypeFor[room.Change]().Fields() {
		if key := field.Tag.Get("json"); key != "-" && key != "name" {
			names = append(names, strings.ReplaceAll(key, "_", "-"))
		}
	}
	return names
}

// patch returns a merge patch (RFC 7396) with the given flags, in which the settings
// named by reset are null.
func (s *roomSettings) patch(ctx context.Context, reset []string, stderr io.Writer) (map[string]any, error) {
	text, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	var patch map[string]any
	if err := json.Unmarshal(text, &patch); err != nil {
		return nil, err
	}
	if err := cmp.Or(s.addDVR(patch), setSeconds(patch, "reconnect_window", "--reconnect-window", s.ReconnectWindow)); err != nil {
		return nil, err
	}
	if s.PasswordFile != nil {
		patch["password"], err = readPassword(ctx, *s.PasswordFile, stderr)
		if err != nil {
			return nil, fmt.Errorf("--password-file: %w", err)
		}
	}
	for _, name := range reset {
		field := strings.ReplaceAll(name, "-", "_")
		if patch[field] != nil {
			return nil, fmt.Errorf("%s is both set and reset", name)
		}
		patch[field] = nil
	}
	return patch, nil
}

// addDVR adds the field dvr to a patch if one of its flags is given. It turns hls on unless that has a flag too.
func (s *roomSettings) addDVR(patch map[string]any) error {
	if s.DVR == nil && s.DVRViewers == nil {
		return nil
	}
	dvr := map[string]any{}
	if s.DVRViewers != nil {
		dvr["viewers"] = *s.DVRViewers
	}
	patch["dvr"], patch["hls"] = dvr, s.HLS == nil || *s.HLS
	return setSeconds(dvr, "keep", "--dvr", s.DVR)
}

// setSeconds sets a field to the seconds of a flag's value, unless that is nil.
func setSeconds(object map[string]any, field, flag string, d *time.Duration) error {
	if d == nil {
		return nil
	}
	if *d%time.Second != 0 {
		return fmt.Errorf("%s: want whole seconds, not %v", flag, *d)
	}
	object[field] = int64(*d / time.Second)
	return nil
}
