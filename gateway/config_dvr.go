package gateway

import (
	"cmp"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

func (c *Config) dvrDir() string { return cmp.Or(c.DVRDir, filepath.Join(c.Data, "dvr")) }

// orphanFile is where a node names the rooms with orphans for the doctor, which cannot read its registry.
func (c *Config) orphanFile() string { return filepath.Join(c.Data, "dvr-orphans.txt") }

func (c *Config) roomsWithOrphans() []string {
	text, _ := os.ReadFile(c.orphanFile()) // it exists only while there are some
	return strings.Fields(string(text))
}

// dvrStore returns the configuration of --dvr-store. An s3 URL is on the server of --record-store.
func (c *Config) dvrStore() objectstore.Config {
	cfg := c.recordStore()
	cfg.URL = c.DVRStore
	if !strings.HasPrefix(c.DVRStore, "s3:") {
		cfg.Endpoint = ""
	} else if u, err := url.Parse(c.RecordStore); err == nil && u.Host != "" && u.Scheme != "s3" {
		cfg.Endpoint = u.Scheme + "://" + u.Host
	}
	return cfg
}

func (c *Config) checkDVR() error {
	var dirErr, storeErr error
	if c.DVRDir != "" && isWithin(c.DVRDir, c.archive().Dir) {
		dirErr = errors.New("dvr-dir: must be outside --record-dir")
	}
	if c.DVRStore != "" {
		var past string
		past, storeErr = storePrefix(c.dvrStore())
		// The catalog of recordings lists everything under its prefix.
		if recordings, err := storePrefix(c.recordStore()); storeErr == nil && err == nil && (strings.HasPrefix(past, recordings) || strings.HasPrefix(recordings, past)) {
			storeErr = errors.New("its prefix overlaps that of --record-store; use two such as s3://bucket/dvr and s3://bucket/recordings")
		}
	}
	return errors.Join(dirErr, settingError("dvr-store", storeErr), checkAudioChoice("dvr-audio", c.DVRAudio, "aac"))
}

// storePrefix returns the s3 URL that begins those of a store's objects. It reads no file.
func storePrefix(cfg objectstore.Config) (string, error) {
	cfg.CA, cfg.AccessKey, cfg.SecretKey = "", "unused", "unused"
	s, err := objectstore.Open(cfg)
	if err != nil {
		return "", err
	}
	defer s.Close()
	return s.URL(""), nil
}

// isWithin reports whether a path is a directory or inside it.
func isWithin(path, dir string) bool {
	rel, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(rel)
}
