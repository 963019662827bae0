package whep

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// stream opens an event stream. Each call of read returns the events that are pending.
func stream(t *testing.T, v *viewer, types string) (read func() string) {
	t.Helper()
	request := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(types))
	request.Header.Set("Content-Type", "application/json")
	created := httptest.NewRecorder()
	if err := v.events.Post(created, request, "/events"); err != nil {
		t.Fatal(err)
	}
	secret := strings.TrimPrefix(created.Header().Get("Location"), "/events/")
	return func() string {
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		answer := httptest.NewRecorder()
		if err := v.events.GetStream(answer, httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil), secret); err != nil {
			t.Error(err)
		}
		return answer.Body.String()
	}
}

// layerSource is a layer that sends a single keyframe.
type layerSource struct {
	first sync.Once
	done  chan struct{}
}

func (s *layerSource) Read(b []byte) (n int, err error) {
	s.first.Do(func() {
		n = copy(b, "\x80\xe0\x00\x01\x00\x00\x00\x01\x00\x00\x00\x01\x10\x10\x00\x00\x9d\x01\x2a\x80\x02\x68\x01")
	})
	if n > 0 {
		return n, nil
	}
	<-s.done
	return 0, io.EOF
}

func (*layerSource) WriteRTCP([]rtcp.Packet) error { return nil }

// TestLayersAreLookedUpForReadersOnly checks that layer changes cost nothing without a
// reader, and that the first reader gets the current layers.
func TestLayersAreLookedUpForReadersOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rooms := sfu.NewRooms(sfu.Config{}, slog.New(slog.DiscardHandler))
		done := make(chan struct{})
		defer rooms.Close()
		defer close(done)
		claim, err := rooms.Publish("r", "", sfu.ClaimConfig{})
		if err != nil {
			t.Fatal(err)
		}
		defer claim.Close()
		add := func(rid string) {
			_, err := claim.AddTrack(sfu.TrackConfig{
				Kind: "video", Codec: webrtc.RTPCodecCapability{MimeType: "video/VP8", ClockRate: 90000}, RID: rid,
			}, &layerSource{done: done})
			if err != nil {
				t.Fatal(err)
			}
		}
		if err := claim.Start(); err != nil { // before the only packet arrives
			t.Fatal(err)
		}
		add("h")
		synctest.Wait()
		v := newViewer(1)
		v.sub, err = rooms.Subscribe("r", "", sfu.SubscriptionConfig{OnAir: v.onLiveChanged, LayersChanged: v.emitLayers})
		if err != nil {
			t.Fatal(err)
		}
		defer v.sub.Close()
		v.sub.Start(nil, nil)
		time.Sleep(2 * time.Second)
		v.mu.Lock()
		layersStale := v.layersStale
		v.mu.Unlock()
		if !layersStale {
			t.Error("layers were emitted without a reader")
		}

		read := stream(t, v, `["layers"]`)
		got := read()
		if !strings.Contains(got, `"rid":"h","width":640,"height":360`) {
			t.Fatalf("the first reader got %q, want the layer h", got)
		}
		add("l")
		time.Sleep(2 * time.Second)
		synctest.Wait()
		got = read()
		if !strings.Contains(got, `"rid":"l"`) {
			t.Errorf("the reader got %q, want the layer l", got)
		}
		got = stream(t, v, `["layers"]`)()
		if !strings.Contains(got, `"rid":"l"`) {
			t.Errorf("another reader got %q, want the layer l", got)
		}
	})
}
