package cluster

import "errors"

var (
	// ErrExists is returned when creating a record that already exists.
	ErrExists = errors.New("cluster: already exists")
	// ErrNotFound is returned when changing a record that does not exist.
	ErrNotFound = errors.New("cluster: not found")
	// ErrConflict is returned when a write names a revision, epoch or incarnation that
	// is not the current one.
	ErrConflict = errors.New("cluster: modified concurrently")
	// ErrLimit is returned when a room already has the most items of a kind.
	ErrLimit = errors.New("cluster: the room has too many items of this kind")
	// ErrRequestReused is returned when a request ID was already used for a different
	// request.
	ErrRequestReused = errors.New("cluster: this request id was used for another request")
	// ErrInvalid is returned for input that is invalid in any state of the registry.
	ErrInvalid = errors.New("cluster: invalid argument")
	// ErrNoLeader means that the registry cannot accept writes, because there is no
	// leader or the disk is full. The write may still be applied later. To learn the
	// result, retry with the same Request.
	ErrNoLeader = errors.New("cluster: the registry is not accepting writes")
	// ErrInUse means that another process has locked the directory.
	ErrInUse = errors.New("cluster: another node uses this directory")
	// ErrDamaged means that the registry's files are corrupt or incomplete. They were
	// not modified.
	ErrDamaged = errors.New("cluster: damaged")
	// ErrCompany means that a node cannot run without a cluster port, because its raft
	// configuration includes other nodes.
	ErrCompany = errors.New("cluster: the cluster has other nodes")
	// ErrUnknownCommand is returned for a command from a different version.
	ErrUnknownCommand = errors.New("cluster: command not supported by this version")
	// ErrUpgrade means that a write needs a feature that some members do not
	// have yet. The wrapping error names them.
	ErrUpgrade = errors.New("cluster: some nodes run an older version")
)

// code is the status of a command. It is stored for retries and sent between nodes.
type code string

const (
	done           code = ""
	exists         code = "exists"
	notFound       code = "not-found"
	conflict       code = "conflict"
	overLimit      code = "limit"
	reused         code = "request-reused"
	invalid        code = "invalid"
	unknownCommand code = "unknown-command"
	upgrade        code = "upgrade" // never stored
	stopped        code = "stopped" // never stored
)

func (c code) err() error {
	switch c {
	case done:
		return nil
	case exists:
		return ErrExists
	case notFound:
		return ErrNotFound
	case conflict:
		return ErrConflict
	case overLimit:
		return ErrLimit
	case reused:
		return ErrRequestReused
	case invalid:
		return ErrInvalid
	case upgrade:
		return ErrUpgrade
	case stopped:
		return ErrNoLeader
	case unknownCommand:
		return ErrUnknownCommand
	default:
		return ErrUnknownCommand // stored by a newer version
	}
}
