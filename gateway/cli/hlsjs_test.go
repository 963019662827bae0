package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/internal/base/hlsjs"
)

func TestDefaultHLSJSURLIsPinned(t *testing.T) {
	if cfg, err := gateway.DefaultConfig(); err != nil || cfg.HLSJSURL != hlsjs.DefaultURL {
		t.Errorf("got %s, %v, want %s", cfg.HLSJSURL, err, hlsjs.DefaultURL)
	}
}

func TestInvalidHLSJSURLIsRefused(t *testing.T) {
	err := run(t.Context(), []string{"serve", "--data", t.TempDir(), "--hlsjs-url", "hls.min.js"}, io.Discard, io.Discard)
	if err == nil || !strings.Contains(err.Error(), "hlsjs-url") || !strings.Contains(err.Error(), "http or https URL") {
		t.Errorf("got %v, want an error that names the setting and what it takes", err)
	}
}
