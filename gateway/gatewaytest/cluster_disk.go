//go:build linux

package gatewaytest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Disk is a small loop-mounted file system that can simulate disk failures.
type Disk struct {
	Dir string

	t      testing.TB
	device string // such as loop3

	mu     sync.Mutex // guards frozen
	frozen bool
}

// NewDisk creates a disk of size MiB that is removed when the test ends. It needs root.
func NewDisk(t testing.TB, size int) *Disk {
	t.Helper()
	at := t.TempDir()
	d := &Disk{Dir: filepath.Join(at, "disk"), t: t}
	image := filepath.Join(at, "image")
	file, err := os.Create(image)
	if err != nil {
		t.Fatal(err)
	}
	if err := file.Truncate(int64(size) << 20); err != nil {
		t.Fatal(err)
	}
	file.Close()
	if err := os.Mkdir(d.Dir, 0o755); err != nil {
		t.Fatal(err)
	}
	d.run("mkfs.ext4", "-q", "-m", "0", "-O", "^has_journal", image)
	// Without the autoclear of mount -o loop a test that is killed would leave
	// the device behind.
	d.run("mount", "-o", "loop,errors=remount-ro", image, d.Dir)
	t.Cleanup(func() {
		d.Thaw()
		d.run("umount", d.Dir)
	})
	d.device = strings.TrimPrefix(strings.TrimSpace(d.run("findmnt", "-n", "-o", "SOURCE", d.Dir)), "/dev/")
	return d
}

func (d *Disk) run(name string, args ...string) string {
	d.t.Helper()
	out, err := exec.Command(Tool(d.t, name), args...).CombinedOutput()
	if err != nil {
		d.t.Fatalf("disk: %s %s: %v: %s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// Available returns the number of free bytes.
func (d *Disk) Available() int64 {
	d.t.Helper()
	var s syscall.Statfs_t
	if err := syscall.Statfs(d.Dir, &s); err != nil {
		d.t.Fatal(err)
	}
	return int64(s.Bavail * uint64(s.Bsize))
}

// Fill fills the disk completely, until Free is called.
func (d *Disk) Fill() {
	d.t.Helper()
	file, err := os.Create(filepath.Join(d.Dir, "filler"))
	if err != nil {
		d.t.Fatal(err)
	}
	defer file.Close()
	for size := 1 << 20; size > 0; {
		if _, err := file.Write(make([]byte, size)); err != nil {
			size /= 2
		}
	}
	_ = file.Sync() // fails because the disk is full
}

// Free undoes Fill.
func (d *Disk) Free() {
	d.t.Helper()
	if err := os.Remove(filepath.Join(d.Dir, "filler")); err != nil {
		d.t.Fatal(err)
	}
}

// Break triggers a file system error, after which every write fails, even to open
// files.
func (d *Disk) Break() {
	d.t.Helper()
	if err := os.WriteFile("/sys/fs/ext4/"+d.device+"/trigger_fs_error", []byte("sluice test\n"), 0); err != nil {
		d.t.Fatal(err)
	}
}

// Freeze blocks all writes until Thaw. A blocked process cannot even be killed.
func (d *Disk) Freeze() {
	d.t.Helper()
	d.t.Cleanup(d.Thaw) // before anything waits for the processes
	d.mu.Lock()
	defer d.mu.Unlock()
	d.run("fsfreeze", "--freeze", d.Dir)
	d.frozen = true
}

// Thaw undoes Freeze.
func (d *Disk) Thaw() {
	d.t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.frozen {
		d.frozen = false
		d.run("fsfreeze", "--unfreeze", d.Dir)
	}
}

// Slow delays writes by up to by. It returns after during has passed.
func (d *Disk) Slow(by, during time.Duration) {
	d.t.Helper()
	for end := time.Now().Add(during); time.Now().Before(end); time.Sleep(5 * time.Millisecond) {
		d.Freeze()
		time.Sleep(by)
		d.Thaw()
	}
}
