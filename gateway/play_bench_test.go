package gateway

import (
	"bytes"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
)

// BenchmarkPlay measures a WHEP POST from a browser's offer to the 201 response,
// without net/http and without closing the session.
func BenchmarkPlay(b *testing.B) {
	offer, err := os.ReadFile("../internal/rtc/session/testdata/offers/chromium-156-whep-play.sdp")
	if err != nil {
		b.Fatal(err)
	}
	cfg, err := DefaultConfig()
	if err != nil {
		b.Fatal(err)
	}
	cfg.HTTP, cfg.Media, cfg.Admin, cfg.Node = "127.0.0.1:0", "127.0.0.1:0", "", "bench"
	cfg.Data = b.TempDir()
	g, err := New(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := g.Close(); err != nil {
			b.Error(err)
		}
	})
	handler := g.api.Handler()
	create := httptest.NewRequestWithContext(b.Context(), http.MethodPost, "/v1/rooms", strings.NewReader(`{"name":"demo","wait":true}`))
	create.Header.Set("Content-Type", "application/json")
	created := httptest.NewRecorder()
	handler.ServeHTTP(created, create)
	if created.Code != http.StatusCreated {
		b.Fatalf("%d: %s", created.Code, created.Body)
	}
	b.ReportAllocs()
	for b.Loop() {
		r := httptest.NewRequestWithContext(b.Context(), http.MethodPost, "/whep/demo", bytes.NewReader(offer))
		r.Header.Set("Content-Type", "application/sdp")
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		if w.Code != http.StatusCreated {
			b.Fatalf("%d: %s", w.Code, w.Body)
		}
		b.StopTimer()
		for _, s := range g.Sessions().List() {
			s.Close(diagnosis.CauseDeleted)
			<-s.Done()
		}
		b.StartTimer()
	}
}
