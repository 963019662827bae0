package analytics

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
)

// countryDatabase returns a database with one record for 192.0.2.0/24 and 2001:db8::/32.
func countryDatabase(tb testing.TB, record mmdbtype.Map) []byte {
	tb.Helper()
	tree, err := mmdbwriter.New(mmdbwriter.Options{DatabaseType: "Test", IncludeReservedNetworks: true})
	if err != nil {
		tb.Fatal(err)
	}
	for _, cidr := range []string{"192.0.2.0/24", "2001:db8::/32"} {
		_, network, _ := net.ParseCIDR(cidr)
		err = errors.Join(err, tree.Insert(network, record))
	}
	var file bytes.Buffer
	if _, writeErr := tree.WriteTo(&file); errors.Join(err, writeErr) != nil {
		tb.Fatal(err, writeErr)
	}
	return file.Bytes()
}

func isoCode(code string) mmdbtype.Map { return mmdbtype.Map{"iso_code": mmdbtype.String(code)} }

func loadCountryFile(t *testing.T, c *Countries, data []byte) error {
	t.Helper()
	path := filepath.Join(t.TempDir(), "countries.mmdb")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return c.Load(path)
}

func TestCountryLayouts(t *testing.T) {
	for name, record := range map[string]mmdbtype.Map{
		"MaxMind and DB-IP": {"country": isoCode("SE"), "registered_country": isoCode("US"), "city": mmdbtype.Map{}},
		"only registered":   {"registered_country": isoCode("SE")},
		"IPinfo Lite":       {"country": mmdbtype.String("Sweden"), "country_code": mmdbtype.String("SE")},
		"IPinfo":            {"country": mmdbtype.String("se"), "country_name": mmdbtype.String("Sweden")},
	} {
		var c Countries
		if err := loadCountryFile(t, &c, countryDatabase(t, record)); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for text, want := range map[string]string{"192.0.2.1": "SE", "::ffff:192.0.2.1": "SE", "2001:db8::1": "SE", "127.0.0.1": "", "fe80::1%eth0": "", "": ""} {
			addr, _ := netip.ParseAddr(text)
			if got := c.Lookup(addr); got != want {
				t.Errorf("%s, %s: got %q, want %q", name, text, got, want)
			}
		}
	}
}

func TestBadCountryFileKeepsThePreviousOne(t *testing.T) {
	good := countryDatabase(t, mmdbtype.Map{"country": isoCode("SE")})
	var zipped, archive bytes.Buffer
	z, a := gzip.NewWriter(&zipped), tar.NewWriter(&archive)
	headerErr := a.WriteHeader(&tar.Header{Name: "Country.mmdb", Size: int64(len(good))})
	_, zipErr := z.Write(good)
	_, tarErr := a.Write(good)
	var c Countries
	if err := errors.Join(headerErr, zipErr, tarErr, z.Close(), a.Close(), loadCountryFile(t, &c, good)); err != nil {
		t.Fatal(err)
	}
	for want, data := range map[string][]byte{
		"gzip": zipped.Bytes(), "tar archive": archive.Bytes(), "truncated": good[:len(good)/2], "empty": nil,
		"is text":      []byte("Invalid license key\n"),
		"no countries": countryDatabase(t, mmdbtype.Map{"autonomous_system_number": mmdbtype.Uint32(1), "country": mmdbtype.String("=1")}),
	} {
		if err := loadCountryFile(t, &c, data); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "countries.mmdb") {
			t.Errorf("got %v, want an error with the path and %q", err, want)
		}
	}
	addr := netip.MustParseAddr("192.0.2.1")
	if got := c.Lookup(addr); got != "SE" {
		t.Errorf("got %q, want SE", got)
	}
	if err := c.Load(""); err != nil || c.Lookup(addr) != "" {
		t.Errorf("without a file: got %q, %v", c.Lookup(addr), err)
	}
}

func FuzzCountries(f *testing.F) {
	f.Add(countryDatabase(f, mmdbtype.Map{"country": isoCode("SE")}))
	f.Fuzz(func(t *testing.T, data []byte) {
		if reader, err := openCountries(data); err == nil {
			if code := countryOf(reader.Lookup(netip.MustParseAddr("192.0.2.1"))); code != "" && len(code) != 2 {
				t.Errorf("got the country %q", code)
			}
		}
	})
}
