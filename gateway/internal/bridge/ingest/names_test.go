package ingest

import (
	"log/slog"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/session"
)

func TestOneConverterForEachPublication(t *testing.T) {
	cfg, shared := &Config{Log: slog.New(slog.DiscardHandler)}, &names{}
	open := func(publication string) *media {
		return &media{cfg: cfg, names: shared, labels: session.Labels{Room: "demo", Publication: publication}}
	}
	first, successor, other := open("main"), open("main"), open("screen")
	defer successor.close()
	defer other.close()
	if first.startConverter(t.Context(), false) == nil || other.startConverter(t.Context(), false) == nil {
		t.Error("got no converter for a publication's first session")
	}
	if successor.startConverter(t.Context(), false) != nil {
		t.Error("got a second converter for one publication")
	}
	first.close()
	if successor.startConverter(t.Context(), false) == nil {
		t.Error("got no converter after the previous session ended")
	}
}
