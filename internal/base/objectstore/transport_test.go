package objectstore_test

import (
	"encoding/pem"
	"errors"
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/base/objectstore"
)

func TestPrivateCA(t *testing.T) {
	server := httptest.NewUnstartedServer(&fakeS3{objects: map[string]object{}})
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.StartTLS()
	defer server.Close()
	cfg := fastConfig(server.URL + "/bucket/p")

	err := open(t, cfg).Check(t.Context())
	if refusal, is := errors.AsType[*objectstore.RefusedError](err); !is || !strings.Contains(refusal.Advice, "CA") {
		t.Errorf("without the CA: got %v, want advice to configure it", err)
	}
	cfg.CA = write(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	if err := open(t, cfg).Check(t.Context()); err != nil {
		t.Errorf("with the CA: %v", err)
	}
	for _, cfg.CA = range []string{cfg.CA + ".missing", write(t, "not PEM")} {
		if _, err := objectstore.Open(cfg); err == nil {
			t.Errorf("%s was accepted as a CA file", cfg.CA)
		}
	}
}
