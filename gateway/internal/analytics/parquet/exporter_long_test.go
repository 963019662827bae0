//go:build long

package parquet

import (
	"bufio"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// The test runs itself as the process that is killed.
func TestKilledAtRandom(t *testing.T) {
	if outbox := os.Getenv("PARQUET_TEST_OUTBOX"); outbox != "" {
		x := open(t, Config{Store: os.Getenv("PARQUET_TEST_STORE"), Outbox: outbox})
		fmt.Println("started")
		must(t, errors.Join(x.Flush(t.Context()), x.Close()))
		return
	}
	const events = 3600 // 150 days
	cfg := newConfig(t)
	must(t, fillQueue(t, cfg.Outbox, 0, events, time.Hour).Close())
	random := rand.New(rand.NewPCG(1, 2))
	kills := 0
	for ; ; kills++ {
		cmd := exec.Command(os.Args[0], "-test.run=^TestKilledAtRandom$")
		cmd.Env = append(os.Environ(), "PARQUET_TEST_OUTBOX="+cfg.Outbox, "PARQUET_TEST_STORE="+cfg.Store)
		out, err := cmd.StdoutPipe()
		must(t, errors.Join(err, cmd.Start()))
		if line, _ := bufio.NewReader(out).ReadString('\n'); !strings.HasPrefix(line, "started") {
			t.Fatalf("got %q and %v, want the exporter to start", line, cmd.Wait())
		}
		// The delay grows, so that a slow machine also finishes.
		kill := time.AfterFunc(time.Duration(random.IntN(20_000+kills*500))*time.Microsecond, func() { _ = cmd.Process.Kill() })
		err = cmd.Wait()
		kill.Stop()
		if err == nil {
			break
		}
		if cmd.ProcessState.Exited() {
			t.Fatalf("the exporter failed: %v", err)
		}
	}
	t.Logf("killed %d times", kills)
	if kills == 0 {
		t.Error("the exporter was never killed")
	}
	expectEvents(t, cfg.Store, 0, events)
	expectEmptyOutbox(t, cfg.Outbox)
}

func TestFileSizeIsLimited(t *testing.T) {
	cfg := newConfig(t)
	must(t, fillQueue(t, cfg.Outbox, 0, maxBatchEvents+1, time.Millisecond).Close())
	x := open(t, cfg)
	must(t, errors.Join(x.Flush(t.Context()), x.Close()))
	names, _ := filepath.Glob(filepath.Join(cfg.Store, "*", "*"))
	if len(names) != 2 {
		t.Fatalf("got %v, want two files", names)
	}
	if n := openFile(t, names[0]).NumRows(); n != maxBatchEvents {
		t.Errorf("got %d rows, want %d", n, maxBatchEvents)
	}
	expectEvents(t, cfg.Store, 0, maxBatchEvents+1)
}

// Each case is the state that a crash leaves after one more step with a batch of two files.
func TestCrashRecovery(t *testing.T) {
	t.Parallel()
	for steps, name := range []string{"encoding", "batch finished", "copying", "file stored", "file deleted", "second copying", "second stored", "second deleted"} {
		t.Run(name, func(t *testing.T) {
			cfg := newConfig(t)
			q := fillQueue(t, cfg.Outbox, 0, 4, 12*time.Hour)
			b, _, err := writeBatch(t.Context(), cfg.Outbox, q)
			must(t, errors.Join(err, q.Close()))
			dir := b.dir(cfg.Outbox)
			if steps == 0 {
				must(t, os.Rename(dir, filepath.Join(cfg.Outbox, unfinishedDir)))
			}
			files, _ := filepath.Glob(filepath.Join(dir, "*"))
			for step := range max(steps-1, 0) {
				file := files[step/3]
				key, _ := storeKey(filepath.Base(file))
				switch partition, base := filepath.Split(filepath.Join(cfg.Store, key)); step % 3 {
				case 0:
					must(t, errors.Join(os.MkdirAll(partition, 0o700), os.WriteFile(partition+"."+base+".tmp", []byte("PAR1"), 0o600)))
				case 1:
					must(t, directory(cfg.Store).put(t.Context(), key, file))
				case 2:
					must(t, os.Remove(file))
				}
			}
			x := open(t, cfg)
			x.Put(event(4, 0))
			must(t, errors.Join(x.Flush(t.Context()), x.Close()))
			expectEvents(t, cfg.Store, 0, 5)
			expectEmptyOutbox(t, cfg.Outbox)
		})
	}
}

func TestNodesShareAStore(t *testing.T) {
	t.Parallel()
	shared := newConfig(t).Store
	for node := range 2 {
		x := open(t, Config{Store: shared, Outbox: t.TempDir()})
		for n := range maxBatchDates + 1 {
			e := event(2*n+node, 0)
			// The local date is the previous one.
			e.Time = midnight.AddDate(0, 0, n).In(time.FixedZone("", -3600))
			x.Put(e)
		}
		must(t, errors.Join(x.Flush(t.Context()), x.Close()))
	}
	expectEvents(t, shared, 0, 2*(maxBatchDates+1))
}
