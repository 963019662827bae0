//go:build e2e && linux

package gatewaytest

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// Tests of disk faults would pass vacuously if Disk did not really fail.
func TestE2EDisk(t *testing.T) {
	d := NewDisk(t, 16)
	file, err := os.Create(filepath.Join(d.Dir, "file"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	write := func() error {
		_, err := file.Write(make([]byte, 64<<10))
		return errors.Join(err, file.Sync())
	}
	if err := write(); err != nil {
		t.Fatal(err)
	}
	d.Fill()
	if err := write(); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("full: got %v", err)
	}
	d.Free()
	if err := write(); err != nil {
		t.Errorf("with room again: %v", err)
	}
	d.Freeze()
	began := time.Now()
	written := make(chan error, 1)
	go func() { written <- write() }() // received below
	select {
	case err := <-written:
		t.Errorf("a hung disk takes writes: %v", err)
	case <-time.After(300 * time.Millisecond):
	}
	d.Thaw()
	if err := <-written; err != nil {
		t.Errorf("after it hung: %v", err)
	}
	t.Logf("a write on a hung disk took %v", time.Since(began).Round(time.Millisecond))
	d.Break()
	if err := write(); !errors.Is(err, syscall.EROFS) && !errors.Is(err, syscall.EIO) {
		t.Errorf("broken: got %v", err)
	}
}

// Nodes reach each other by name, even after Readdress, and a cut link carries nothing.
func TestE2EMesh(t *testing.T) {
	c := &Cluster{t: t, mesh: newMesh(t)}
	var nodes []*Member
	for i, name := range []string{"n1", "n2"} {
		n := &Member{Name: name, c: c}
		n.ns, n.Link = c.mesh.join(name, i+1)
		nodes = append(nodes, n)
	}
	listener, err := listenIn(nodes[1].ns, ":"+meshPort)
	if err != nil {
		t.Fatal(err)
	}
	answered := make(chan struct{})
	go func() { // ends with the listener, which the cleanup waits for
		defer close(answered)
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			_, _ = io.WriteString(conn, "hello")
			conn.Close()
		}
	}()
	t.Cleanup(func() {
		listener.Close()
		<-answered
	})
	reach := func() bool {
		t.Helper()
		// Only a process started in the namespace sees its hosts file.
		cmd := nodes[0].ns.Command(t.Context(), "timeout", "1", "bash", "-c", "read -n 5 x < /dev/tcp/n2/"+meshPort+"; test $x = hello")
		return cmd.Run() == nil
	}
	if !reach() {
		t.Error("n1 does not reach n2")
	}
	nodes[0].Cut()
	if reach() {
		t.Error("n1 reaches n2 though it is cut off")
	}
	nodes[0].Heal()
	if !reach() {
		t.Error("n1 does not reach n2 again")
	}
	c.Readdress()
	if !reach() {
		t.Error("n1 does not reach n2 at its new address")
	}
	if err := nodes[0].ns.Do(func() error {
		conn, err := net.DialTimeout("tcp", publicNet+".2:1", time.Second)
		if err == nil {
			conn.Close()
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			return err
		}
		return nil
	}); err != nil {
		t.Errorf("public network: %v", err)
	}
}
