package doctor

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/internal/base/advice"
	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/base/resource"
)

const (
	// minFiles is enough for the node itself and a few requests, recommendedFiles for
	// many clients. Each HTTP connection takes a file descriptor; media takes none.
	minFiles, recommendedFiles = 256, 4096
	// lowMemory is enough for a node with hardly any clients.
	lowMemory = 256 << 20
	// minDiskSpace is less than the registry may write between compactions.
	minDiskSpace, lowDiskSpace = 64 << 20, 1 << 30
	// Creating a room waits for an fsync. Users notice one above slowSync, and above
	// hungSync other nodes consider this one dead.
	slowSync, hungSync = 500 * time.Millisecond, 2 * time.Second
)

func checkFileLimit(context.Context, *Node) []Result {
	limit, err := fileLimit()
	const remedy = "LimitNOFILE=1048576 in the systemd unit; docker run --ulimit nofile=1048576; ulimit -n 1048576 in a shell"
	switch {
	case errors.Is(err, errors.ErrUnsupported):
		return nil
	case err != nil:
		return []Result{unjudged("check it with ulimit -n", "the limit on open files cannot be read: %v", err)}
	case limit < minFiles:
		return []Result{fault(remedy, "the process may open only %d files and will soon refuse connections", limit)}
	case limit < recommendedFiles:
		return []Result{warning(remedy, "the process may open only %d files, and each HTTP connection takes one", limit)}
	default:
		return []Result{pass("the limit is %d open files", limit)}
	}
}

func checkMemory(context.Context, *Node) []Result {
	if runtime.GOOS != "linux" {
		return nil
	}
	limit, by, err := memoryLimit("/proc", "/sys/fs/cgroup")
	switch {
	case err != nil:
		return []Result{unjudged("check it with free -m", "the memory limit cannot be read: %v", err)}
	case limit < lowMemory:
		return []Result{warning("give it 512 MiB or more: docker run --memory 512m, resources.limits.memory in Kubernetes, MemoryMax=512M in the systemd unit",
			"%s allows only %s: the process will be killed under load", by, formatSize(limit))}
	default:
		return []Result{pass("%s, limited by %s", formatSize(limit), by)}
	}
}

// memoryLimit returns the smaller of the machine's memory and the limit of the
// process's control groups (cgroups(7), version 1 or 2), and which of the two it is.
func memoryLimit(proc, groups string) (limit uint64, by string, err error) {
	info, err := os.ReadFile(filepath.Join(proc, "meminfo")) //nolint:gosec // a procfs path
	if err != nil {
		return 0, "", err
	}
	for line := range strings.Lines(string(info)) {
		if f := strings.Fields(line); len(f) == 3 && f[0] == "MemTotal:" {
			n, err := strconv.ParseUint(f[1], 10, 54)
			if err != nil {
				return 0, "", err
			}
			limit, by = n<<10, "the machine"
		}
	}
	if limit == 0 {
		return 0, "", errors.New("meminfo has no MemTotal")
	}
	if group, ok := (resource.Cgroups{Proc: proc, Mount: groups}).Memory(); ok && group.Limit < limit {
		limit, by = group.Limit, "the control group"
	}
	return limit, by, nil
}

// checkDiskSpace checks the free space in the --data directory.
func checkDiskSpace(_ context.Context, n *Node) []Result {
	at := nearestExistingDir(n.Data)
	bytes, known := diskspace.Free(at)
	free, remedy := uint64(bytes), fmt.Sprintf("free some space (%s), or choose another --data", advice.Local.FindLargeFiles(at))
	switch {
	case !known:
		return []Result{unjudged(advice.Local.ShowFreeSpace(at), "the free space of %s cannot be read", at)}
	case free < minDiskSpace:
		return []Result{fault(remedy, "%s has %s left: rooms and keys cannot be stored", at, formatSize(free))}
	case free < lowDiskSpace:
		return []Result{warning(remedy, "%s has %s left", at, formatSize(free))}
	default:
		return []Result{pass("%s has %s left", at, formatSize(free))}
	}
}

// checkFsync times a small synced write in the registry's directory. It takes the
// fastest of three, because the others may have waited for another process.
func checkFsync(_ context.Context, n *Node) []Result {
	at := nearestExistingDir(n.Data)
	best := time.Duration(-1)
	for range 3 {
		began := time.Now()
		if err := syncedWrite(at); err != nil {
			return []Result{fault(advice.Local.AllowWriting(at)+", or choose another --data; run sluice doctor as the same user as the node",
				"%s cannot be written to: %s", at, pathErrorText(err))}
		}
		if took := time.Since(began); best < 0 || took < best {
			best = took
		}
		if best >= hungSync {
			break
		}
	}
	remedy := "put --data on a local disk: network and SD storage are often slow; " + advice.Local.ShowDiskLoad() + " shows how busy it is"
	switch {
	case best >= hungSync:
		return []Result{fault(remedy, "%s takes %s for a write: other nodes will consider this one dead", at, best.Round(time.Millisecond))}
	case best >= slowSync:
		return []Result{warning(remedy, "%s takes %s for a write, and each new room waits for one", at, best.Round(time.Millisecond))}
	default:
		return []Result{pass("%s takes %s for a write", at, best.Round(10*time.Microsecond))}
	}
}

func syncedWrite(dir string) error {
	f, err := os.CreateTemp(dir, ".sluice-doctor-*")
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, 4096))
	return errors.Join(err, f.Sync(), f.Close(), os.Remove(f.Name()))
}

// pathErrorText returns the text of err without the path, which the result already
// names.
func pathErrorText(err error) string {
	if path, ok := errors.AsType[*os.PathError](err); ok {
		return path.Err.Error()
	}
	return err.Error()
}

// nearestExistingDir returns dir or its nearest existing parent. The node creates the
// rest.
func nearestExistingDir(dir string) string {
	at, err := filepath.Abs(dir)
	if err != nil {
		return dir
	}
	for at != filepath.Dir(at) {
		if info, err := os.Stat(at); err == nil && info.IsDir() {
			return at
		}
		at = filepath.Dir(at)
	}
	return at
}

func formatSize(bytes uint64) string {
	switch {
	case bytes >= 10<<30:
		return fmt.Sprintf("%d GiB", bytes>>30)
	case bytes >= 1<<20:
		return fmt.Sprintf("%d MiB", bytes>>20)
	default:
		return fmt.Sprintf("%d KiB", bytes>>10)
	}
}
