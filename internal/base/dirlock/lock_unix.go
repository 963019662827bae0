//go:build linux || darwin

package dirlock

import (
	"errors"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// lockDir locks the directory itself, which also works on a full or read-only disk. Network
// file systems share only the locks of regular files between machines.
func lockDir(dir string) (unlock func(), err error) {
	name, flags := dir, os.O_RDONLY
	if isNetworkMount(dir) {
		name, flags = filepath.Join(dir, lockFile), os.O_RDWR|os.O_CREATE
	}
	f, err := os.OpenFile(name, flags, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		if errors.Is(err, unix.EWOULDBLOCK) {
			err = errLocked
		}
		return nil, errors.Join(err, f.Close())
	}
	return func() {
		// Closing is not enough while a forked child still shares the descriptor.
		_ = unix.Flock(int(f.Fd()), unix.LOCK_UN)
		_ = f.Close() // nothing was written
	}, nil
}

func isNetworkMount(dir string) bool {
	const nfs, cifs, smb2 = 0x6969, 0xff534d42, 0xfe534d42 // Linux statfs(2)
	var s unix.Statfs_t
	if unix.Statfs(dir, &s) != nil {
		return false
	}
	kind := uint32(s.Type)
	return kind == nfs || kind == cifs || kind == smb2
}
