package restart

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/retry"
	"github.com/sluicemedia/sluice/internal/rtc/transport"
)

// packetInterval is how often new video is written. After a crash, the next process requests the rest
// from the encoder, which keeps only a few hundred packets.
const packetInterval = 100 * time.Millisecond

// KeepPackets writes each session's video since its last keyframe until ctx is done, in the rooms that
// recorded returns. Use it if the socket outlives the process: the packets that wait there need that video.
func (j *Journal) KeepPackets(ctx context.Context, recorded func() map[string]bool) {
	for retry.Sleep(ctx, packetInterval) == nil {
		if len(j.entries()) > 0 {
			j.keepPackets(recorded())
		}
	}
}

func (j *Journal) keepPackets(isRecorded map[string]bool) {
	j.writing.Lock()
	defer j.writing.Unlock()
	if !j.isWritable || j.isSuspending {
		return
	}
	for id, e := range j.entries() {
		if e.isSaved && isRecorded[e.session.Labels().Room] {
			j.writePackets(id, e, e.session.ReadCache())
		} else {
			j.removePackets(e)
		}
	}
}

func (j *Journal) writePackets(id string, e *entry, updates []transport.CacheUpdate) {
	for _, u := range updates {
		name := fmt.Sprint(packetsPrefix, id, "-", u.SSRC)
		e.packetFiles[name] = true
		j.warn(j.cfg.Store.writePackets(name, u))
	}
}

func (j *Journal) removePackets(e *entry) {
	for name := range e.packetFiles {
		j.warn(j.cfg.Store.remove(name))
	}
	clear(e.packetFiles)
}

// writePackets adds a line of JSON to a file.
func (s *Store) writePackets(name string, u transport.CacheUpdate) error {
	if u.Replaces { // rather than truncate the file, which makes ext4 write it to the disk
		if err := s.remove(name); err != nil {
			return err
		}
	}
	f, err := os.OpenFile(filepath.Join(s.dir, name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600) //nolint:gosec // a file of the store
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(u.Packets), f.Close())
}

// takePackets removes the files of writePackets, and returns their packets by the sessions' public IDs.
func (s *Store) takePackets() (sessions map[string]transport.Cached, err error) {
	sessions = map[string]transport.Cached{}
	files, _ := os.ReadDir(s.dir) // OpenStore has reported a missing directory
	for _, f := range files {
		if stream, ok := strings.CutPrefix(f.Name(), packetsPrefix); ok {
			id, _, _ := strings.CutLast(stream, "-")
			cached := sessions[id]
			cached.Packets = append(cached.Packets, readPackets(filepath.Join(s.dir, f.Name()))...)
			if info, err := f.Info(); err == nil && info.ModTime().After(cached.Read) {
				cached.Read = info.ModTime()
			}
			sessions[id] = cached
			err = errors.Join(err, s.remove(f.Name()))
		}
	}
	return sessions, err
}

// readPackets returns a file's packets up to the first damage, such as a line that a crash has cut.
func readPackets(path string) (packets [][]byte) {
	f, err := os.Open(path) //nolint:gosec // a file of the store
	if err != nil {
		return nil
	}
	defer func() { _ = f.Close() }() // it was only read
	for lines := json.NewDecoder(io.LimitReader(f, maxRecord)); ; {
		var line [][]byte
		if lines.Decode(&line) != nil {
			return packets
		}
		packets = append(packets, line...)
	}
}
