//go:build e2e

package recording_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
	"github.com/sluicemedia/sluice/recording"
)

// recordAudio is like record, and cheap enough for many minutes.
func (b backupFixture) recordAudio(to time.Duration, n *node) (id string) {
	n.publish(&sender{Clip: audioClip(b.T), To: to})
	return n.start()
}

// wantRecovered waits until recoveryLimit after the last kill, and requires a stored recording on
// the node that reaches until shortly before a time.
func (b backupFixture) wantRecovered(n *node, until time.Duration) recording.Manifest {
	b.Helper()
	b.until(*b.killed + recoveryLimit)
	list := n.List("")
	i := slices.IndexFunc(list, func(m recording.Manifest) bool {
		return m.State == recording.Stored && len(m.Omitted) == 0 && time.Duration(m.Duration)*ms >= until-maxBackupLoss
	})
	if i < 0 {
		b.Fatalf("got %+v, want a stored recording of about %v that omits nothing", list, until)
	}
	return list[i]
}

// backdate makes a backup look as if its node had been silent for an hour.
func (b backupFixture) backdate(id string) {
	for _, key := range b.s3.Objects(id) {
		b.must(os.Chtimes(filepath.Join(b.s3.Dir, key), time.Time{}, time.Now().Add(-time.Hour)))
	}
}

// downgrade makes a stored manifest look like one of ed8f56ca, which says nothing about its backup.
func (b backupFixture) downgrade(id string) {
	file := filepath.Join(b.s3.Dir, room, id, "recording.json")
	data, err := os.ReadFile(file)
	b.must(err)
	var m recording.Manifest
	b.must(json.Unmarshal(data, &m))
	data, err = json.Marshal(m)
	b.must(err)
	b.must(os.WriteFile(file, data, 0o600))
}

func isChunkDeletion(r storetest.Request) bool {
	return r.Op == storetest.DeleteObject && strings.HasSuffix(r.Key, ".tar")
}

func TestE2ESecondBackupIsRecovered(t *testing.T) {
	for name, c := range map[string]struct{ isOld, isDeleted bool }{
		"beside the first recovery": {}, "which is deleted": {isDeleted: true},
		"beside one of an older release": {isOld: true}, "which is deleted too": {true, true},
	} {
		t.Run(name, func(t *testing.T) {
			runBackup(t, func(b backupFixture, n *node) {
				const killed = 65 * second
				id := b.recordAudio(killed, n)
				b.until(21 * second)
				b.s3.Fail(func(r storetest.Request) bool { return r.Op == storetest.PutObject && strings.Contains(r.Key, id) })
				b.backdate(id)
				first := b.node("n2")
				b.until(35 * second)
				short := first.List("")[0].ID
				b.kill(first)
				b.until(killed)
				b.kill(n)
				if c.isOld {
					b.downgrade(short)
				}
				last := b.node("n3")
				if c.isDeleted {
					b.must(last.Catalog().Delete(b.Context(), short))
				}
				b.wantRecovered(last, killed)
				b.wantNoChunks()
			})
		})
	}
}

// The other node knows nothing of the first, as in a second installation or after a lost registry.
// No upload of the first node fails.
func TestE2EHealthyBackupCanBeRecovered(t *testing.T) {
	remove := func(b backupFixture, id string, i int) {
		b.must(os.Remove(filepath.Join(b.s3.Dir, b.s3.Objects(id)[i])))
	}
	for name, accident := range map[string]func(b backupFixture, id string){
		"recovered between two uploads": backupFixture.backdate,
		"continued during the recovery": func(b backupFixture, id string) {
			b.backdate(id)
			b.s3.Fail(isManifestUpload)
		},
		"a chunk is removed": func(b backupFixture, id string) { remove(b, id, 1) },
		"after a failed recovery": func(b backupFixture, id string) {
			remove(b, id, 0)
			b.backdate(id)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runBackup(t, func(b backupFixture, n *node) {
				const killed = 75 * second
				id := b.recordAudio(killed, n)
				b.until(51 * second)
				accident(b, id)
				other := b.node("n2")
				b.until(killed)
				if stats := n.Stats(); stats.Troubled != 0 || stats.BackupLag > backupInterval {
					b.Errorf("got %+v, want a healthy backup", stats)
				}
				b.kill(n)
				if m := b.wantRecovered(other, killed); m.Ended.Sub(b.epoch) < killed-maxBackupLoss {
					b.Errorf("got the end %v, want that of the newest chunk", m.Ended)
				}
				b.wantNoChunks()
			})
		})
	}
}

func TestE2EBackupReplacesChunksOfAnEarlierLeg(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		const killed = 55 * second
		next := b.node("n2")
		id := b.record(time.Minute, n, next)
		b.until(28 * second)
		b.move(n, next)
		b.until(35 * second)
		b.must(os.Remove(filepath.Join(b.s3.Dir, b.s3.Objects(id)[0])))
		b.until(killed)
		b.kill(next)
		b.wantRecovered(n, killed)
		b.wantNoChunks()
	})
}

func TestE2EUnusedChunksStayWithTheirRecording(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		id := b.recordAudio(65*second, n)
		b.until(65 * second)
		b.kill(n)
		b.must(os.Remove(filepath.Join(b.s3.Dir, b.s3.Objects(id)[1])))
		first := b.node("n2")
		b.after(2 * recoveryLimit)
		list := first.List("")
		b.kill(first)
		last := b.node("n3")
		b.after(recoveryLimit)
		last.wantStates()
		if got := b.s3.Objects(id); len(got) != 5 || len(list) != 1 {
			b.Fatalf("got the chunks %v and %d recordings, want 5 and 1", got, len(list))
		}
		b.must(last.Catalog().Delete(b.Context(), list[0].ID))
		b.wantNoChunks()
	})
}

func TestE2EOlderDiskDoesNotSupersedeABackup(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		const killed = 45 * second
		b.recordAudio(killed, n)
		b.until(15 * second)
		disk := n.snapshot()
		b.until(killed)
		b.kill(n)
		b.wantRecovered(b.node("n1", withDir(disk)), killed)
		b.wantNoChunks()
	})
}

func TestE2EDamagedRecordingDoesNotSupersedeABackup(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		id := b.recordAudio(25*second, n)
		b.until(25 * second)
		b.s3.Fail(isChunkDeletion)
		b.must(errOf(n.Stop(b.Context(), id)))
		b.after(second)
		b.must(os.Truncate(filepath.Join(b.s3.Dir, room, id, n.info(id).Parts[0].File), 100))
		b.kill(n)
		b.wantRecovered(b.node("n2"), 25*second)
	})
}

func TestE2EChunksOfAnOlderReleaseStayWithTheirRecording(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		id := b.recordAudio(25*second, n)
		b.until(25 * second)
		b.kill(n)
		b.s3.Fail(isChunkDeletion)
		first := b.node("n2")
		m := b.wantRecovered(first, 25*second)
		b.kill(first)
		b.downgrade(m.ID)
		last := b.node("n3")
		b.after(recoveryLimit)
		last.wantStates()
		if got := b.s3.Objects(id); len(got) != 2 {
			b.Errorf("got %v, want both chunks", got)
		}
		b.must(last.Catalog().Delete(b.Context(), m.ID))
		b.wantNoChunks()
	})
}

func TestE2ERecoveredRecordingKeepsItsRetention(t *testing.T) {
	runBackup(t, func(b backupFixture, unused *node) {
		b.kill(unused)
		n := b.node("production", func(c *recording.Config) { c.KeepTime = time.Hour })
		b.recordAudio(25*second, n)
		b.until(25 * second)
		b.kill(n)
		staging := b.node("staging", func(c *recording.Config) { c.KeepTime = time.Minute })
		b.wantRecovered(staging, 25*second)
		b.after(time.Hour)
		if left := b.s3.Objects(""); left != nil {
			b.Errorf("got %v, want it expired", left)
		}
	})
}

func TestE2ERecoverySurvivesFailedRequests(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		const killed = 65 * second
		b.recordAudio(killed, n)
		b.until(killed)
		b.kill(n)
		var failed sync.Map
		b.s3.Fail(func(r storetest.Request) bool { // the first request of each kind for each chunk
			_, isRepeated := failed.LoadOrStore(string(r.Op)+r.Key, true)
			return !isRepeated && strings.HasSuffix(r.Key, ".tar")
		})
		b.wantRecovered(b.node("n2"), killed)
		b.wantNoChunks()
	})
}
