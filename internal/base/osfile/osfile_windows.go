package osfile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/windows"
)

const (
	// The delays between the attempts of a rename double, and add up to about a second.
	firstRenameDelay, lastRenameDelay = time.Millisecond, 512 * time.Millisecond
	// literalPrefix turns off the interpretation of an absolute path.
	literalPrefix = `\\?\`
)

func open(name string) (*os.File, error) {
	const share = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	const flags = windows.FILE_ATTRIBUTE_NORMAL | windows.FILE_FLAG_BACKUP_SEMANTICS // which directories need
	path, err := windows.UTF16PtrFromString(name)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	handle, err := windows.CreateFile(path, windows.GENERIC_READ, share, nil, windows.OPEN_EXISTING, flags, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(handle), name), nil
}

func rename(from, to string) error {
	for delay := firstRenameDelay; ; delay *= 2 {
		err := os.Rename(from, to)
		isHeld := errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_ACCESS_DENIED)
		if !isHeld || delay > lastRenameDelay {
			return err
		}
		time.Sleep(delay)
	}
}

func literal(dir string) string {
	absolute, err := filepath.Abs(dir)
	if err != nil || strings.HasPrefix(absolute, literalPrefix) || strings.HasPrefix(absolute, `\\.\`) {
		return dir
	}
	if share, ok := strings.CutPrefix(absolute, `\\`); ok {
		return literalPrefix + `UNC\` + share
	}
	return literalPrefix + absolute
}
