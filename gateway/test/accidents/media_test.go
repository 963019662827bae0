package accidents

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/rtmp"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/media/frames"
	"github.com/sluicemedia/sluice/internal/test/sim"
)

const (
	frameInterval    = 250 * time.Millisecond
	keyframeInterval = 8 // frames
)

// frameSet is a set of frame numbers. Each frame of a seed carries its own, by which the test finds
// it in responses and files.
type frameSet map[int]bool

func framesIn(media []byte) frameSet {
	set := frameSet{}
	for _, n := range fixture.FrameNumbers(string(media)) {
		set[n] = true
	}
	return set
}

// where returns the frames that match.
func (s frameSet) where(matches func(int) bool) frameSet {
	result := frameSet{}
	for n := range s {
		if matches(n) {
			result[n] = true
		}
	}
	return result
}

func (s frameSet) without(other frameSet) frameSet {
	return s.where(func(n int) bool { return !other[n] })
}

// String returns the runs of consecutive numbers, such as "[0-29 31-59]".
func (s frameSet) String() string {
	var runs []string
	first := 0
	for _, n := range slices.Sorted(maps.Keys(s)) {
		if !s[n-1] {
			first = n
		}
		if !s[n+1] {
			runs = append(runs, fmt.Sprintf("%d-%d", first, n))
		}
	}
	return "[" + strings.Join(runs, " ") + "]"
}

// publish sends video by RTMP for a time, and returns its frames. The second keyframe is padded by
// a number of bytes.
func (w *world) publish(m *machine, room string, length time.Duration, padding int) frameSet {
	allow, err := dial.ParseAllow([]string{"127.0.0.1"})
	w.must(err)
	dialer := dial.New(dial.Config{Allow: allow, Env: sim.ClientEnv(w.T)})
	to := bridge.Remote{URL: &url.URL{Scheme: "rtmp", Host: m.cfg.RTMP, Path: "/" + room}, Secret: "unused"}
	format := &bridge.Format{Video: true, Codec: frames.H264, ParameterSets: [][]byte{{0x67, 0x42, 0xe0, 0x1f, 0xda, 0x0a, 0x36, 0x40}, {0x68, 0xce, 0x3c, 0x80}}}
	sent := frameSet{}
	w.within(time.Minute, func() error { // an encoder reconnects
		out, err := rtmp.Push(w.Context(), dialer, to, nil, format)
		if err != nil {
			return err
		}
		defer out.Close()
		for i := range int(length / frameInterval) {
			at, isKey, slice := time.Duration(i)*frameInterval, i%keyframeInterval == 0, []byte{0x41, 0x9a}
			if isKey {
				slice = []byte{0x65, 0x88}
			}
			slice = fmt.Appendf(slice, "........<frame %d>", len(w.sent))
			if i == keyframeInterval {
				slice = append(slice, bytes.Repeat([]byte{'.'}, padding)...)
			}
			sent[len(w.sent)] = true
			w.sent = append(w.sent, time.Now())
			data := append(binary.BigEndian.AppendUint32(nil, uint32(len(slice))), slice...)
			if err := out.Write(bridge.Frame{Format: format, PTS: at, DTS: at, Key: isKey, Data: data}); err != nil {
				return err
			}
			time.Sleep(frameInterval)
		}
		return nil
	})
	w.note("%s: %s has got the frames %v, with %d bytes of padding", m.name, room, sent, padding)
	return sent
}

// mediaFiles has the frames of files, by their paths.
type mediaFiles map[string]frameSet

// scan reads the files below some directories, and returns those with frames.
func (w *world) scan(dirs ...string) mediaFiles {
	synctest.Wait()
	files := mediaFiles{}
	for _, dir := range dirs {
		w.must(filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			var content []byte
			if err == nil && !d.IsDir() {
				content, err = os.ReadFile(path)
			}
			if found := framesIn(content); len(found) > 0 {
				files[path] = found
			}
			if os.IsNotExist(err) { // the store has no empty directories
				return nil
			}
			return err
		}))
	}
	return files
}

// scanAll scans the attached disks and the store.
func (w *world) scanAll() mediaFiles {
	var dirs []string
	for _, m := range w.machines {
		dirs = append(dirs, m.disk)
	}
	if w.hasStore {
		dirs = append(dirs, w.store.Dir)
	}
	return w.scan(dirs...)
}

func (files mediaFiles) frames() frameSet {
	all := frameSet{}
	for _, found := range files {
		maps.Copy(all, found)
	}
	return all
}
