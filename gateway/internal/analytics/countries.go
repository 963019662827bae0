package analytics

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"

	"github.com/oschwald/maxminddb-golang/v2"

	"github.com/sluicemedia/sluice/internal/base/bounded"
)

const (
	maxCountriesFile = 512 << 20
	// sampledNetworks is how many networks of a database are searched for a country.
	sampledNetworks = 10_000
)

// Countries finds the country of an address in a database in MaxMind format. The zero value
// knows none. It is safe for concurrent use.
type Countries struct{ current atomic.Pointer[countryFile] }

type countryFile struct {
	reader *maxminddb.Reader
	info   fs.FileInfo
}

// Load replaces the database, unless the file is unchanged. The path "" removes it. On
// error, the previous database stays in use.
func (c *Countries) Load(path string) error {
	if path == "" {
		c.current.Store(nil)
		return nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if old := c.current.Load(); old != nil && os.SameFile(old.info, info) && old.info.Size() == info.Size() && old.info.ModTime().Equal(info.ModTime()) {
		return nil
	}
	// Not mapped into memory: overwriting a mapped file would crash the process.
	data, err := bounded.ReadFile(path, maxCountriesFile)
	if err != nil {
		return err
	}
	reader, err := openCountries(data)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	c.current.Store(&countryFile{reader, info})
	return nil
}

func openCountries(data []byte) (*maxminddb.Reader, error) {
	// First, because the reader would find the metadata of a database inside an archive.
	if kind, tool := archiveKind(data); kind != "" {
		return nil, fmt.Errorf("the file is %s; unpack it with %s, and name the .mmdb file", kind, tool)
	}
	reader, err := maxminddb.OpenBytes(data)
	switch {
	case len(data) == 0:
		return nil, errors.New("the file is empty")
	case err != nil && bytes.IndexByte(data[:min(len(data), 512)], 0) < 0:
		return nil, errors.New("the file is text, such as CSV or an error page; download the database in MaxMind format (.mmdb)")
	case err != nil:
		return nil, fmt.Errorf("the file is truncated, or not a database in MaxMind format (.mmdb): %w", err)
	}
	left := sampledNetworks
	for network := range reader.Networks() {
		if err := network.Err(); err != nil {
			return nil, fmt.Errorf("the database is damaged: %w", err)
		}
		if countryOf(network) != "" {
			return reader, nil
		}
		left--
		if left == 0 {
			break
		}
	}
	return nil, fmt.Errorf("the database (%.60q) has no countries, or is damaged; use a Country or City database", reader.Metadata.DatabaseType)
}

// archiveKind recognizes the forms in which databases are distributed.
func archiveKind(data []byte) (kind, tool string) {
	for _, k := range []struct {
		offset            int
		magic, kind, tool string
	}{
		{0, "\x1f\x8b\x08", "compressed with gzip", "gunzip or tar -xzf"},
		{0, "PK\x03\x04", "a zip archive", "unzip"},
		{0, "\xfd7zXZ", "compressed with xz", "unxz"},
		{0, "\x28\xb5\x2f\xfd", "compressed with zstd", "unzstd"},
		{0, "BZh", "compressed with bzip2", "bunzip2"},
		{257, "ustar", "a tar archive", "tar -xf"},
	} {
		if len(data) > k.offset && bytes.HasPrefix(data[k.offset:], []byte(k.magic)) {
			return k.kind, k.tool
		}
	}
	return "", ""
}

// Lookup returns the ISO 3166-1 alpha-2 code of an address's country, or "".
func (c *Countries) Lookup(addr netip.Addr) string {
	file := c.current.Load()
	if file == nil || !addr.IsValid() {
		return ""
	}
	return countryOf(file.reader.Lookup(addr.Unmap()))
}

func countryOf(record maxminddb.Result) string {
	for _, path := range [][]any{
		{"country", "iso_code"},            // MaxMind and DB-IP
		{"country_code"},                   // IPinfo Lite
		{"country"},                        // IPinfo's other databases
		{"registered_country", "iso_code"}, // MaxMind, for a network without a known location
	} {
		var code string
		if record.DecodePath(&code, path...) != nil {
			continue
		}
		// ZZ is DB-IP's code for an unknown country.
		code = strings.ToUpper(code)
		if len(code) == 2 && code != "ZZ" && strings.Trim(code, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == "" {
			return code
		}
	}
	return ""
}
