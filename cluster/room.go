package cluster

import "time"

// Room holds the persistent settings of a room. Its live state is on the node that
// serves it. A new field has the tag since:"N"; see neededVersion.
type Room struct {
	Name     string
	Created  time.Time // set by CreateRoom, in UTC; unique among rooms
	Revision uint64    // changes with every update; never 0 in a stored room

	Wait            bool     // viewers may connect before the publisher
	Replace         bool     // a new publisher replaces even a live one
	Locked          bool     // joining is refused
	Record          bool     // publications are recorded
	Program         string   // the publication selected as the program; empty selects automatically
	MaxPublications int      // 0 selects the node's default
	MaxViewers      int      // 0 selects the node's default
	History         int      // messages kept for late joiners; 0 selects the node's default, -1 keeps none
	PasswordHash    string   // argon2id in PHC format; empty if there is no password
	Members         []string // identities that need no password; sorted and unique

	Public      bool     `json:",omitempty"` // viewers need no token
	Guests      []string `json:",omitzero"`  // grants of guests; nil: the default, empty: none
	MemberProof string   `json:",omitempty"` // how members prove their identity; "": the node's default

	Transcode    bool   `json:",omitempty"` // video is transcoded while it is watched
	HLS          bool   `json:",omitempty"` // the program is served as HLS
	Backup       string `json:",omitempty"` // the publication that replaces a silent program
	ProgramAudio string `json:",omitempty"` // the publication that supplies the program's audio
	Mix          *Mix   `json:",omitempty"` // nil if the room has none

	Direct      bool `json:",omitempty"` // small calls may connect browser to browser
	WaitingRoom bool `json:",omitempty"` // a moderator admits each participant
	E2EE        bool `json:",omitempty"` // clients encrypt the media end to end

	RTSP   bool   `json:",omitempty"` // the room is served by RTSP
	Title  string `json:",omitempty"` // shown to viewers
	Poster string `json:",omitempty"` // the URL of an image
	Listed bool   `json:",omitempty"` // the room is in the list of streams while it is public

	Latency string `json:",omitempty"` // of viewers: "lowest", "smooth", or "" for automatic

	DVR             *DVR   `json:",omitempty"` // nil if the room's past is not stored
	ReconnectWindow int    `json:",omitempty"` // seconds that outputs wait for a publisher; 0 selects the default
	Captions        string `json:",omitempty"` // the language of the captions in the video; empty if it has none
}

// DVR describes how a room's past is stored.
type DVR struct {
	Keep    int       // seconds
	Viewers bool      // viewers may see the past
	Started time.Time // when it was turned on; it names the video that is stored from then on
	Erased  time.Time `json:",omitzero"` // everything before it is erased
}

// Mix describes a publication that is composed of a room's other publications.
type Mix struct {
	Name    string   // of the resulting publication
	Layout  string   // MixGrid or MixPictureInPicture
	Sources []string `json:",omitempty"` // in the order of the layout; none selects all live ones
	Height  int      // in pixels; the aspect ratio is 16:9

	// Holder names the caller that the mix counts for.
	Holder string `json:",omitempty"`
}

// Layouts of a Mix.
const (
	MixGrid             = "grid"
	MixPictureInPicture = "pip"
)

// Revocation invalidates tokens before they expire. A token is revoked if it matches
// every non-empty one of TokenID, Identity, Room and Before. At least one must be set.
type Revocation struct {
	ID       string    // assigned by Revoke
	TokenID  string    // matches one token by its jti claim
	Identity string    // matches all tokens of this identity
	Room     string    // matches only in this room
	Before   time.Time // matches tokens issued before this time; zero matches all
	Expires  time.Time // when all matching tokens have expired
}

// Key is a secret that the nodes share, such as the key that signs room tokens.
type Key struct {
	ID      string
	Use     string // its purpose, such as "room-token"
	Secret  []byte
	Created time.Time
	Expires time.Time // zero: never
}
