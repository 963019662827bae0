package gateway

import (
	"cmp"
	"errors"
	"log/slog"
	"os/exec"
	"path/filepath"

	"github.com/sluicemedia/sluice/internal/base/diskspace"
	"github.com/sluicemedia/sluice/internal/base/objectstore"
	"github.com/sluicemedia/sluice/recording"
)

func (c *Config) archive() recording.Config {
	dir := cmp.Or(c.RecordDir, filepath.Join(c.Data, "recordings"))
	return recording.Config{
		Dir: dir, Rejoin: c.RecordRejoin, Rotate: c.RecordRotate, Backup: c.RecordBackup,
		MinFree: c.minFreeIn(dir), KeepTime: c.RecordKeep, KeepSize: int64(c.RecordKeepSize), MaxPixels: c.TranscodeMaxPixels,
	}
}

// minFreeIn returns the bytes that stay free on the disk of a directory for media.
func (c *Config) minFreeIn(dir string) int64 {
	if isWithin(dir, c.Data) {
		return max(int64(c.RecordMinFree), diskspace.Reserve)
	}
	return int64(c.RecordMinFree)
}

func (c *Config) recordStore() objectstore.Config {
	cfg := objectstore.DefaultConfig()
	cfg.URL, cfg.Endpoint, cfg.Region, cfg.CA = c.RecordStore, c.RecordEndpoint, c.RecordRegion, c.RecordStoreCA
	return cfg
}

func (c *Config) checkRecording() (err error) {
	archive, bucket := c.archive(), c.recordStore()
	switch {
	case c.RecordStore != "":
		err = settingError("record-store", bucket.Validate())
	case c.DVRStore == "" && (c.RecordEndpoint != "" || c.RecordRegion != "" || c.RecordStoreCA != ""):
		err = errors.New("record-endpoint, record-region, record-store-ca: require --record-store")
	case c.RecordBackup != 0:
		err = errors.New("record-backup: requires --record-store")
	}
	return errors.Join(archive.Validate(), err)
}

// archiveWithTools is archive with the ffmpeg program and the object store, if any.
func (c *Config) archiveWithTools(log *slog.Logger) (cfg recording.Config, err error) {
	cfg = c.archive()
	cfg.Log = log
	if name := cmp.Or(c.RecordFFmpeg, c.FFmpeg); name != "off" {
		if path, err := exec.LookPath(cmp.Or(name, "ffmpeg")); err == nil {
			cfg.FFmpeg = path
		} else if c.RecordFFmpeg != "" {
			return cfg, settingError("record-ffmpeg", err)
		}
	}
	if c.RecordStore != "" {
		bucket := c.recordStore()
		bucket.Log = log
		cfg.Store, err = objectstore.Open(bucket)
	}
	return cfg, settingError("record-store", err)
}
