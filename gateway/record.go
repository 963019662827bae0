package gateway

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/sluicemedia/sluice/events"
	"github.com/sluicemedia/sluice/internal/record"
	"github.com/sluicemedia/sluice/recording"
	"github.com/sluicemedia/sluice/recording/store"
)

// openRecordings opens what this node has recorded. Rooms and the journal must be there.
func (g *Gateway) openRecordings() (err error) {
	cfg := g.cfg.archive()
	cfg.Node, cfg.Rooms, cfg.Log, cfg.OnChange, cfg.Owns = g.node, g.rooms, g.log, g.recordingChanged, g.owns
	cfg.Reach = func(node string) recording.Successor { return successor{g, node} }
	if name := g.cfg.RecordFFmpeg; name != "off" {
		if path, err := exec.LookPath(cmp.Or(name, "ffmpeg")); err == nil {
			cfg.FFmpeg = path
		} else if name != "" {
			return fmt.Errorf("record-ffmpeg: %w", err)
		}
	}
	if g.cfg.RecordStore != "" {
		to := g.cfg.recordStore()
		to.Log = g.log
		if cfg.Store, err = store.Open(to); err != nil {
			return fmt.Errorf("record-store: %w", err)
		}
	}
	// The directory must exist to be locked. If it cannot be created, the first recording says why.
	_ = os.MkdirAll(cfg.Dir, 0o700)
	if g.record, err = record.Open(cfg, g.registry); err != nil {
		return settingError("record-dir", err)
	}
	g.recordings = g.record.Archive
	return nil
}

func (c *Config) archive() recording.Config {
	return recording.Config{
		Dir: cmp.Or(c.RecordDir, filepath.Join(c.Data, "recordings")), Rejoin: c.RecordRejoin, Rotate: c.RecordRotate,
		MinFree: int64(c.RecordMinFree), KeepTime: c.RecordKeep, KeepSize: int64(c.RecordKeepSize),
	}
}

func (c *Config) recordStore() store.Config {
	to := store.DefaultConfig()
	to.URL, to.Endpoint, to.Region, to.CA = c.RecordStore, c.RecordEndpoint, c.RecordRegion, c.RecordStoreCA
	return to
}

// checkRecording tells what is wrong with the settings of recordings.
func (c *Config) checkRecording() (err error) {
	archive, to := c.archive(), c.recordStore()
	switch {
	case c.RecordStore != "":
		err = settingError("record-store", to.Validate())
	case c.RecordEndpoint != "" || c.RecordRegion != "" || c.RecordStoreCA != "":
		err = errors.New("record-endpoint, record-region, record-store-ca: they go with --record-store")
	}
	return errors.Join(archive.Validate(), err)
}

// recordingTypes are the events of the states.
var recordingTypes = map[recording.State]events.Type{
	recording.Recording: events.RecordingStarted,
	recording.Finishing: events.RecordingStopped,
	recording.Ready:     events.RecordingReady,
	recording.Uploading: events.RecordingReady,
	recording.Stored:    events.RecordingStored,
	recording.Failed:    events.RecordingFailed,
	recording.Deleted:   events.RecordingDeleted,
}

// recordingChanged tells the log of the room.
func (g *Gateway) recordingChanged(m recording.Manifest) {
	g.journal.tell(m.Room, recordingTypes[m.State], events.Recording{
		Recording: m.ID, Publication: m.Publication, State: string(m.State), URL: g.recordingURL(m.ID), Cause: string(m.Cause),
		Duration: m.Duration, Bytes: m.Bytes, Complete: m.Complete, Error: m.Error,
	})
	if m.State == recording.Finishing {
		g.auto.ended(m)
	}
}

func (g *Gateway) recordingURL(id string) string { return g.url + "/v1/recordings/" + id }

func recordingMetrics() []metric {
	byState := func(name, help string, read func(*recording.Stats) map[recording.State]int64) metric {
		return metric{name, help, prometheus.GaugeValue, []string{"state"}, func(s *snapshot, out emit) {
			for state := range recordingTypes {
				if state != recording.Deleted {
					out(float64(read(&s.recordings)[state]), string(state))
				}
			}
		}}
	}
	return []metric{
		byState("sluice_recordings", "Recordings of this node.", func(s *recording.Stats) map[recording.State]int64 { return s.Count }),
		byState("sluice_recordings_bytes", "Size of the recordings of this node.", func(s *recording.Stats) map[recording.State]int64 { return s.Bytes }),
		gauge("sluice_recordings_incomplete", "Finished recordings in which something is missing.", func(s *snapshot) float64 { return float64(s.recordings.Incomplete) }),
		gauge("sluice_recordings_troubled", "Recordings that have failed or are held up.", func(s *snapshot) float64 { return float64(s.recordings.Troubled) }),
	}
}
