package dvr

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// roomList is a file with the name of a room on each line. It does not exist while the list is empty.
// It is not safe for concurrent use.
type roomList struct {
	path    string  // "" for no file
	written *string // nil if the content is unknown
}

func (l *roomList) read() []string {
	text, _ := os.ReadFile(l.path) // the list only serves warnings
	return strings.Fields(string(text))
}

// write replaces the list if it has changed. After a failure, the next call tries again.
func (l *roomList) write(rooms []string) {
	slices.Sort(rooms)
	text := strings.Join(slices.Compact(rooms), "\n")
	if l.path == "" || l.written != nil && *l.written == text {
		return
	}
	var err error
	if text == "" {
		err = os.Remove(l.path)
	} else {
		err = os.WriteFile(l.path, []byte(text+"\n"), 0o600)
	}
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		l.written = &text
	}
}
