package recording

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Config configures an Archive.
type Config struct {
	Dir    string // directory of the recordings; created with the first recording
	Node   string // name of this node
	Rooms  *sfu.Rooms
	Store  *objectstore.Store // destination of finished recordings, closed by Close; if nil, they stay in Dir
	FFmpeg string             // path of ffmpeg, which creates thumbnails; "" disables them
	Log    *slog.Logger
	// MaxPixels is the largest video that gets a thumbnail, as width times height. Zero means 4096 by 2160.
	MaxPixels int
	// OriginalAudio reports whether a new recording takes an encoder's AAC in place of Opus. It may be nil.
	OriginalAudio func() bool
	// ReconnectWindow returns the time that replaces Rejoin for a room if it is longer. It may be nil.
	ReconnectWindow func(room string) time.Duration
	// Composer renders composites. If it is nil, they are refused.
	Composer Composer
	// Memory is set by the node. Its type is internal, so other programs leave it nil.
	Memory *memory.Ledger
	// Reserve returns the bytes beyond MinFree that recordings must leave free. It may be nil, and
	// must not block.
	Reserve func() int64

	// OnChange is called when a recording changes state, and must not block. After a
	// crash it may be called again for the same change.
	OnChange func(Manifest)
	// OnComposite is like OnChange for the state of a recording's composite. It may be nil.
	OnComposite func(Manifest)
	// Owns reports whether this node owns a room, and Reach returns a client for
	// another node's archive. Both are called only for recordings that move between
	// nodes, and Owns, if it is not nil, for those of relayed publishers.
	Owns  func(room string) bool
	Reach func(node string) Successor
	// Membership returns a value that changes whenever a node joins, restarts or becomes
	// unreachable, which outdates the catalog. It may be nil.
	Membership func() string
	// ActsFor reports whether this node deletes the expired recordings that another node has
	// stored. For "", it reports whether this node recovers the backups of lost nodes. It may be nil.
	ActsFor func(node string) bool
	// HeldElsewhere reports whether [Archive.Holds] is true on another live node. It returns an
	// error if that is unknown, and may be nil.
	HeldElsewhere func(ctx context.Context, id string) (bool, error)

	Rejoin   time.Duration // how long a recording waits for a publisher to return
	Rotate   time.Duration // duration after which a recording is replaced by a new one
	MinFree  int64         // bytes of disk space that recordings must leave free
	KeepTime time.Duration // how long recordings are kept after they end; 0 means forever
	KeepSize int64         // total bytes of recordings to keep; 0 means unlimited
	Backup   time.Duration // how often running recordings are copied to Store; 0, or no Store, disables that and recovery
}

// Validate checks the durations. Its errors name the corresponding flags.
func (c *Config) Validate() error {
	var errs []error
	if c.KeepTime < 0 || c.Rejoin < 0 {
		errs = append(errs, errors.New("record-keep, record-rejoin: must not be negative"))
	}
	// The finisher holds a table of all frames.
	if c.Rotate < time.Second || c.Rotate > 24*time.Hour {
		errs = append(errs, errors.New("record-rotate: must be between 1s and 24h"))
	}
	if c.Backup != 0 && (c.Backup < 2*time.Second || c.Backup > 5*time.Minute) {
		errs = append(errs, errors.New("record-backup: must be 0, or between 2s and 5m"))
	}
	return errors.Join(errs...)
}

// rejoinIn returns how long a recording of a room waits for a publisher to return.
func (c *Config) rejoinIn(room string) time.Duration {
	if c.ReconnectWindow == nil {
		return c.Rejoin
	}
	return max(c.Rejoin, c.ReconnectWindow(room))
}

func (c *Config) backsUp() bool { return c.Backup > 0 && c.Store != nil }

func (c *Config) isHeldElsewhere(ctx context.Context, id string) (bool, error) {
	if c.HeldElsewhere == nil {
		return false, nil
	}
	return c.HeldElsewhere(ctx, id)
}

// inStore reports whether a recording is in the currently configured store.
func (c *Config) inStore(m *Manifest) bool {
	return c.Store != nil && m.Store == c.Store.URL(m.key(manifestFile))
}

func (c *Config) announceComposite(m Manifest) {
	if c.OnComposite != nil {
		c.OnComposite(m)
	}
}
