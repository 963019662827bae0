//go:build e2e

package gateway_test

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
)

func TestSampleMatchesDefaults(t *testing.T) {
	t.Parallel()
	sample := gateway.Sample()
	uncommented := regexp.MustCompile(`(?m)^#([a-z-]+: )`).ReplaceAllString(sample, "$1")
	if uncommented == sample {
		t.Fatal("the sample has no settings")
	}
	for name, text := range map[string]string{"as printed": sample, "uncommented": uncommented} {
		values, err := gateway.ParseFile([]byte(text))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		cfg, err := gateway.FromValues(values)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if want := fixture.DefaultConfig(t); !reflect.DeepEqual(cfg, want) {
			t.Errorf("%s: got %+v, want the defaults %+v", name, cfg, want)
		}
	}
	values, err := gateway.ParseFile([]byte(uncommented))
	if err != nil {
		t.Fatal(err)
	}
	if _, ok := values["http"]; !ok || len(values) < 15 {
		t.Errorf("the sample has %d settings", len(values))
	}
	path := filepath.Join(t.TempDir(), "sample.yaml")
	if err := os.WriteFile(path, []byte(sample), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := gateway.LoadFile(path); err != nil {
		t.Errorf("config check refuses config sample: %v", err)
	}
}
