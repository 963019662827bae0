//go:build e2e

package recording_test

import (
	"context"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/internal/base/objectstore/storetest"
	"github.com/sluicemedia/sluice/internal/test/simstore"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/recorder"
)

const (
	backupInterval = 10 * second
	maxBackupLoss  = backupInterval + 2*second
	recoveryLimit  = 16 * time.Minute
)

// backupFixture is a fixture whose nodes back up their recordings to a real S3 server.
type backupFixture struct {
	*fixture
	s3     *simstore.Server
	killed *time.Duration // when the last node was killed
}

func runBackup(t *testing.T, test func(b backupFixture, n *node)) {
	t.Helper()
	s3 := simstore.Start(t)
	runFixture(t, func(b *fixture, n *node) { test(backupFixture{b, s3, new(time.Duration)}, n) }, withBackup(t, s3))
}

func withBackup(t *testing.T, s3 *simstore.Server) func(*recording.Config) {
	t.Helper()
	return func(c *recording.Config) {
		cfg := objectstore.DefaultConfig()
		cfg.URL, cfg.AccessKey, cfg.SecretKey, cfg.Region = s3.URL, s3.AccessKey, s3.SecretKey, "us-east-1"
		s, err := objectstore.Open(cfg)
		if err != nil {
			t.Error(err)
		}
		c.Store, c.Backup = s, backupInterval
	}
}

func (b backupFixture) node(name string, options ...func(*recording.Config)) *node {
	return b.fixture.node(name, append(options, withBackup(b.T, b.s3))...)
}

// record starts a recording of a publisher that sends for some time.
func (b backupFixture) record(to time.Duration, nodes ...*node) (id string) {
	video, audio := b.avSenders(0, to)
	b.publish("main", "", nodes, video, audio)
	return nodes[0].start(shared)
}

// kill ends a node and erases its disk. Nothing that it does while it closes reaches the store.
func (b backupFixture) kill(n *node) {
	*b.killed = time.Since(b.epoch)
	b.s3.Fail(simstore.Any)
	n.Close()
	b.must(os.RemoveAll(n.cfg.Dir))
	b.s3.Fail(nil)
}

// awaitRecovery is awaitRecovered for a backup that the recording supersedes.
func (b backupFixture) awaitRecovery(n *node, lost string, parts int) recording.Manifest {
	b.Helper()
	m := b.awaitRecovered(n, lost, parts)
	b.wantNoChunks()
	return m
}

// awaitRecovered waits until recoveryLimit after the last kill. It requires one recording on the
// node, and checks that against its files in the store.
func (b backupFixture) awaitRecovered(n *node, lost string, parts int) recording.Manifest {
	b.Helper()
	b.until(*b.killed + recoveryLimit)
	list := n.List("")
	if len(list) != 1 || list[0].State != recording.Stored || len(list[0].Parts) != parts {
		b.Fatalf("got %+v, want one stored recording with %d parts", list, parts)
	}
	m := n.info(list[0].ID)
	if m.ID == lost || m.Recovers != lost || m.Series != lost || !m.Interrupted || m.Cause != recorder.NodeLost || !m.Ended.After(m.Started.Time) || m.Error != "" {
		b.Errorf("got %+v, want an interrupted recording that recovers %s", m, lost)
	}
	for i := range m.Parts {
		file := filepath.Join(b.s3.Dir, room, m.ID, m.Parts[i].File)
		_, err := recording.Verify(file, "")
		b.must(err)
		checkPlayable(b.T, file, &m.Parts[i])
	}
	return m
}

func (b backupFixture) wantNoChunks() {
	b.Helper()
	if left := b.s3.Objects("spool-"); left != nil {
		b.Errorf("got the chunks %v, want none", left)
	}
}

// wantMediaUntil checks that a part has every frame from the start until shortly before a kill.
func (b backupFixture) wantMediaUntil(p recording.Part, killed time.Duration) {
	b.Helper()
	lost := killed - time.Duration(p.Tracks[0].Frames)*second/30
	b.Logf("killed at %v: %v are lost", killed, lost)
	if lost > maxBackupLoss || slices.ContainsFunc(describe(p.Missing), func(gap string) bool { return !strings.Contains(gap, "killed") }) {
		b.Errorf("got a loss of %v and the gaps %v, want at most %v at the end", lost, describe(p.Missing), maxBackupLoss)
	}
}

func TestE2EBackupIsRecovered(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		const killed = 39900 * ms // just before the next chunk
		id := b.record(time.Minute, n)
		n.SetParticipant(room, "ann", true)
		other := b.node("n2")
		b.until(killed)
		b.kill(n)
		b.after(9 * time.Minute)
		other.wantStates() // the backup is not an orphan yet
		m := b.awaitRecovery(other, id, 1)
		b.wantMediaUntil(m.Parts[0], killed)
		b.wantSharedWith(m, "ann")
		other.wantStates(recording.Finishing, recording.Uploading, recording.Stored)
	})
}

func TestE2EBackupAfterAMove(t *testing.T) {
	for _, killed := range []time.Duration{31 * second, 55 * second} { // before and after the new node's first interval
		runBackup(t, func(b backupFixture, n *node) {
			next := b.node("n2")
			id := b.record(time.Minute, n, next)
			b.until(28 * second)
			b.move(n, next)
			b.until(killed)
			b.kill(next)
			m := b.awaitRecovery(n, id, 1)
			b.wantMediaUntil(m.Parts[0], killed)
			if !slices.Equal(m.Nodes, []string{"n1", "n2"}) || m.Duration < 28_000 {
				b.Errorf("got %d ms by %v, want all that the first node has recorded", m.Duration, m.Nodes)
			}
		})
	}
}

// The first node is lost after the room has moved, and before its media has.
func TestE2EBackupReplacesALostTransfer(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		next := b.node("n2")
		next.rejectSpool.Store(true)
		id := b.record(40*second, n, next)
		b.until(25 * second)
		b.move(n, next)
		b.until(27 * second)
		b.kill(n)
		b.until(40 * second)
		b.must(errOf(next.Stop(b.Context(), id)))
		b.s3.Fail(simstore.Any)
		b.after(6 * time.Minute)
		b.s3.Fail(nil)
		b.after(recoveryLimit)
		m, frames := next.info(id), 0
		for i, p := range m.Parts {
			checkPlayable(b.T, filepath.Join(b.s3.Dir, room, id, p.File), &m.Parts[i])
			frames += p.Tracks[0].Frames
		}
		if lost := 40*second - time.Duration(frames)*second/30; m.State != recording.Stored || lost > maxBackupLoss {
			b.Errorf("got %+v, which lacks %v, want a stored recording that lacks at most %v", m, lost, maxBackupLoss)
		}
		b.wantNoChunks()
	})
}

// The first file is closed between two chunks, and the second before its first one.
func TestE2EBackupAfterPublishersHaveLeft(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		const killed = 35 * second
		id := b.record(time.Minute, n)
		for name, to := range map[string]time.Duration{"a": 15 * second, "b": 5 * second} {
			video, audio := b.avSenders(0, to)
			b.publish(name, "", []*node{n}, video, audio)
		}
		b.until(killed)
		b.kill(n)
		for _, p := range b.awaitRecovery(b.node("n2"), id, 3).Parts {
			switch p.Publication {
			case "a":
				b.wantPart(p, []int{450, 750})
			case "b":
				b.wantPart(p, []int{150, 250})
			default:
				b.wantMediaUntil(p, killed)
			}
		}
	})
}

func TestE2EKillDuringRecovery(t *testing.T) {
	for name, stuck := range map[string]func(storetest.Request) bool{
		"joining": func(r storetest.Request) bool {
			return r.Op == storetest.GetObject && strings.HasSuffix(r.Key, "2.tar")
		},
		"uploading": isManifestUpload,
		"deleting": func(r storetest.Request) bool {
			return r.Op == storetest.DeleteObject && strings.HasSuffix(r.Key, ".tar")
		},
	} {
		t.Run(name, func(t *testing.T) {
			runBackup(t, func(b backupFixture, n *node) {
				const killed = 35 * second
				id := b.record(time.Minute, n)
				b.until(killed)
				b.kill(n)
				var reached atomic.Bool
				b.s3.Fail(func(r storetest.Request) bool {
					reached.CompareAndSwap(false, stuck(r))
					return stuck(r)
				})
				first := b.node("n2")
				b.after(recoveryLimit)
				if !reached.Load() {
					b.Fatal("the first recovery has not got that far")
				}
				b.kill(first)
				last := b.node("n3")
				if name == "deleting" { // the recording is stored already
					b.after(recoveryLimit)
					last.wantStates()
					b.wantNoChunks()
				} else {
					b.wantMediaUntil(b.awaitRecovery(last, id, 1).Parts[0], killed)
				}
				if got := b.s3.Objects("recording.json"); len(got) != 1 {
					b.Errorf("got %v, want one recording", got)
				}
			})
		})
	}
}

func TestE2EStoredRecordingLeavesNoChunks(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		id := b.record(25*second, n)
		b.until(25 * second)
		if got, want := b.s3.Objects("spool-"), []string{"demo/" + id + "/spool-0000-000001.tar", "demo/" + id + "/spool-0000-000002.tar"}; !slices.Equal(got, want) {
			b.Errorf("got %v, want %v", got, want)
		}
		if got := b.listDir(n.cfg.Dir, id, "spool"); len(got) != 1 {
			b.Errorf("got %v, want only the spool file between two uploads", got)
		}
		b.must(errOf(n.Stop(b.Context(), id)))
		b.after(2 * second)
		if m := n.info(id); m.State != recording.Stored || !m.Complete {
			b.Errorf("got %+v, want it stored and complete", m)
		}
		b.wantNoChunks()
	})
}

func TestE2EDeletedRecordingNeverReturns(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		id := b.record(25*second, n)
		b.until(25 * second)
		b.s3.Fail(simstore.Any)
		b.must(errOf(n.Stop(b.Context(), id)))
		b.after(second)
		b.wantErr(n.Delete(b.Context(), id), recording.ErrStore)
		b.s3.Fail(func(r storetest.Request) bool { return r.Op == storetest.PutObject }) // so that it is never stored
		b.must(n.Delete(b.Context(), id))
		b.kill(n)
		other := b.node("n2")
		b.after(recoveryLimit)
		other.wantStates()
		if left := b.s3.Objects(id); left != nil {
			b.Errorf("got %v, want no objects", left)
		}
	})
}

// The successor is lost before it has the first node's media, which becomes a separate recording.
func TestE2ESeparatedRecordingNeverReturns(t *testing.T) {
	for killed, wantRest := range map[time.Duration]bool{26 * second: false, 45 * second: true} { // before and after its first chunk
		runBackup(t, func(b backupFixture, n *node) {
			next := b.node("n2")
			next.rejectSpool.Store(true)
			id := b.record(time.Minute, n, next)
			b.until(25 * second)
			b.move(n, next)
			b.until(killed)
			b.kill(next)
			b.after(9*time.Minute + 30*second)
			b.must(n.Delete(b.Context(), n.List("")[0].ID))
			if !wantRest {
				b.after(recoveryLimit)
				if list, left := n.List(""), b.s3.Objects(""); len(list) > 0 || left != nil {
					b.Errorf("got %+v and the objects %v, want nothing", list, left)
				}
			} else if m := b.awaitRecovery(n, id, 1); m.Parts[0].Start < 24_000 {
				b.Errorf("got media from %d ms on, want only that of the successor", m.Parts[0].Start)
			}
		})
	}
}

func isManifestUpload(r storetest.Request) bool {
	return r.Op == storetest.PutObject && strings.HasSuffix(r.Key, ".json")
}

// stallUpload ends a recording, whose part is then in the store without its manifest.
func (b backupFixture) stallUpload(n *node) (id string) {
	id = b.record(25*second, n)
	b.until(25 * second)
	b.s3.Fail(func(r storetest.Request) bool { return isManifestUpload(r) && strings.Contains(r.Key, id) })
	b.must(errOf(n.Stop(b.Context(), id)))
	b.after(second)
	if len(b.s3.Objects(id+"/0.mp4")) != 1 {
		b.Fatalf("got %v, want the part", b.s3.Objects(""))
	}
	return id
}

// The uploaded part is longer than the backup.
func TestE2EInterruptedUploadStaysWithTheRecovery(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		id := b.stallUpload(n)
		b.kill(n)
		other := b.node("n2")
		m := b.awaitRecovery(other, id, 1)
		if left := b.s3.Objects(id); len(left) != 1 {
			b.Errorf("got %v, want the part", left)
		}
		b.must(other.Delete(b.Context(), m.ID))
		if got := other.Stats().DeletedBytes; got["superseded"] == 0 || got["ordered"] <= m.Bytes {
			b.Errorf("got %v, want the chunks superseded, and the recording and the part ordered", got)
		}
		if left := b.s3.Objects(id); left != nil {
			b.Errorf("got %v, want no objects of the lost recording", left)
		}
	})
}

// The backup fails long before the end, so the uploaded part is the only copy of the rest.
func TestE2EMuchLongerUploadOutlastsTheRecovery(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		n.publish(&sender{Clip: audioClip(b.T), To: 2 * time.Minute})
		id := n.start()
		b.until(25 * second)
		b.s3.Fail(func(r storetest.Request) bool {
			return r.Op == storetest.PutObject && strings.Contains(r.Key, id) && !strings.HasSuffix(r.Key, ".mp4")
		})
		b.until(2 * time.Minute)
		b.must(errOf(n.Stop(b.Context(), id)))
		b.after(time.Minute)
		b.kill(n)
		other := b.node("n2")
		b.must(other.Delete(b.Context(), b.awaitRecovery(other, id, 1).ID))
		if left := b.s3.Objects(id); len(left) != 1 || !strings.HasSuffix(left[0], "0.mp4") {
			b.Errorf("got %v, want the part", left)
		}
	})
}

// The other node takes the first for lost, and deletes the uploaded part with the recovered recording.
func TestE2EUploadSurvivesARecovery(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		id := b.stallUpload(n)
		other := b.node("n2")
		b.must(other.Delete(b.Context(), b.awaitRecovery(other, id, 1).ID))
		b.s3.Fail(nil)
		b.after(10 * time.Minute)
		b.must(errOf(recording.Verify(filepath.Join(b.s3.Dir, room, id, "0.mp4"), "")))
	})
}

// The first node cannot upload for so long that the other recovers its backup and deletes it.
func TestE2EBackupStartsAgainAfterARecovery(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		const killed = 17 * time.Minute
		n.publish(&sender{Clip: audioClip(b.T), To: killed})
		id := n.start()
		b.until(25 * second)
		b.s3.Fail(func(r storetest.Request) bool { return r.Op == storetest.PutObject && strings.Contains(r.Key, id) })
		other := b.node("n2")
		b.must(other.Delete(b.Context(), b.awaitRecovery(other, id, 1).ID))
		b.s3.Fail(nil)
		b.until(killed)
		b.kill(n)
		if got := time.Duration(b.awaitRecovery(other, id, 1).Duration) * ms; got < killed-maxBackupLoss {
			b.Errorf("got %v of %v", got, killed)
		}
	})
}

func TestE2EBackupCatchesUpAfterAnOutage(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		const killed = 81 * second
		id := b.record(90*second, n)
		b.until(15 * second)
		b.s3.Fail(simstore.Any)
		b.until(75 * second)
		if got, stats := n.info(id).Error, n.Stats(); !strings.Contains(got, "backup is delayed") || strings.Contains(got, id) || stats.Troubled != 1 || stats.BackupLag != 65*second {
			b.Errorf("got the error %q and %+v, want it troubled and 65 s behind", got, stats)
		}
		b.s3.Fail(nil)
		b.until(killed)
		if stats := n.Stats(); stats.Troubled != 0 || stats.BackupLag > backupInterval {
			b.Errorf("got %+v, want the backup current", stats)
		}
		b.kill(n)
		b.wantMediaUntil(b.awaitRecovery(b.node("n2"), id, 1).Parts[0], killed)
	})
}

func TestE2EDamagedChunkEndsRecovery(t *testing.T) {
	for name, damage := range map[string]func(string) error{"is damaged": func(f string) error { return os.Truncate(f, 100) }, "is missing": os.Remove} {
		runBackup(t, func(b backupFixture, n *node) {
			const chunk = "spool-0000-000002.tar"
			id := b.record(time.Minute, n)
			b.until(35 * second)
			b.kill(n)
			file := filepath.Join(b.s3.Dir, room, id, chunk)
			b.must(damage(file))
			_ = os.Chtimes(file, b.epoch, b.epoch) // it may be missing
			m := b.awaitRecovered(b.node("n2"), id, 1)
			if len(m.Omitted) != 1 || !strings.Contains(m.Omitted[0], chunk+" "+name) || m.Duration < 9000 || m.Duration > 10_034 { // the frame at 10 s may be in the chunk
				b.Errorf("got %d ms and %q, want the first chunk, and that %s %s", m.Duration, m.Omitted, chunk, name)
			}
		})
	}
}

func TestE2EUnusableBackupIsAFailedRecording(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		const chunk = "spool-0000-000001.tar"
		id := b.record(time.Minute, n)
		b.until(25 * second)
		b.kill(n)
		b.must(os.Remove(filepath.Join(b.s3.Dir, room, id, chunk)))
		other := b.node("n2")
		b.after(2 * recoveryLimit)
		list := other.List("")
		if len(list) != 1 || list[0].State != recording.Failed || !strings.Contains(strings.Join(list[0].Omitted, ""), chunk) || len(b.s3.Objects(id)) != 1 {
			b.Fatalf("got %+v and the objects %v, want one failed recording that names %s, and the other chunk", list, b.s3.Objects(id), chunk)
		}
		b.must(other.Delete(b.Context(), list[0].ID))
		b.wantNoChunks()
	})
}

func TestE2ERecoveryWaits(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		id := b.record(time.Minute, n)
		b.until(35 * second)
		b.kill(n)
		for name, option := range map[string]func(*recording.Config){
			"full":     func(c *recording.Config) { c.MinFree = math.MaxInt64 / 4 },
			"follower": func(c *recording.Config) { c.ActsFor = func(string) bool { return false } },
			"held": func(c *recording.Config) {
				c.HeldElsewhere = func(context.Context, string) (bool, error) { return true, nil }
			},
		} {
			waiting := b.node(name, option)
			b.after(recoveryLimit)
			waiting.wantStates()
			b.kill(waiting)
		}
		b.awaitRecovery(b.node("n2"), id, 1)
	})
}

func TestE2EReturningNodeMakesADuplicate(t *testing.T) {
	runBackup(t, func(b backupFixture, n *node) {
		id := b.record(time.Minute, n)
		b.until(35 * second)
		disk := n.snapshot()
		b.kill(n)
		recovered := b.awaitRecovery(b.node("n2"), id, 1)
		back := b.node("n1", withDir(disk))
		b.after(time.Minute)
		if m := back.info(id); m.State != recording.Stored || m.Duration <= recovered.Duration {
			b.Errorf("got %+v, want it stored, and longer than the recovered one", m)
		}
		for _, id := range []string{id, recovered.ID} {
			b.must(errOf(recording.Verify(filepath.Join(b.s3.Dir, room, id, "0.mp4"), "")))
		}
	})
}
