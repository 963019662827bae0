package media_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/pion/dtls/v3"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// srtpRun is a room with a fast publisher and viewers that decrypt every packet.
type srtpRun struct {
	t       *testing.T
	node    fixture.Node
	room    string
	viewers map[string]*gatewaytest.SealedViewer
	p       *gatewaytest.StampedPublisher
	source  int    // source ID of the first layer; publishers differ in the tens, layers in the units
	jump    uint16 // sequence numbers skipped between rounds
	burst   int    // packets per round
	nacks   int    // packets of each kind to request again per round

	// pause follows every eighth packet. Without it, the whole test would fit in a second of
	// virtual time, which the watchdog of sim.Run mistakes for a hang on a slow machine.
	pause time.Duration
}

// srtpProfiles lists every SRTP profile that a viewer may offer.
var srtpProfiles = map[string]dtls.SRTPProtectionProfile{
	"GCM-128": dtls.SRTP_AEAD_AES_128_GCM, "GCM-256": dtls.SRTP_AEAD_AES_256_GCM, "CM": dtls.SRTP_AES128_CM_HMAC_SHA1_80,
}

func newSRTPRun(t *testing.T, n fixture.Node) *srtpRun {
	t.Helper()
	return &srtpRun{
		t: t, node: n, room: "sealed", viewers: map[string]*gatewaytest.SealedViewer{},
		jump: 2500, burst: 120, nacks: 6, pause: 20 * time.Millisecond,
	}
}

// join adds viewers for each profile, with and without RTX and in both DTLS roles.
func (r *srtpRun) join() {
	r.t.Helper()
	for name, profile := range srtpProfiles {
		for i := range 4 {
			o := gatewaytest.SealedOptions{Profile: profile, RTX: i&1 != 0, Passive: i&2 != 0, TransportCC: i == 1}
			key := fmt.Sprintf("%s rtx=%t passive=%t", name, o.RTX, o.Passive)
			r.viewers[key] = gatewaytest.ViewSealed(r.t, r.node.Node, r.room, o)
		}
	}
}

// all reports whether cond is true for all viewers.
func (r *srtpRun) all(cond func(*gatewaytest.SealedViewer) bool) bool {
	for _, v := range r.viewers {
		if !cond(v) {
			return false
		}
	}
	return true
}

// write publishes packets at the pace of the viewers and returns the number of the
// last. It waits only briefly for a viewer that makes no progress, such as one that
// needs a keyframe.
func (r *srtpRun) write(packets int) (last int) {
	r.t.Helper()
	const window = 16 // packets in flight per viewer; together they fit a default socket buffer
	for i := range packets {
		last = r.p.Write()
		if i%8 != 7 {
			continue
		}
		time.Sleep(r.pause)
		tick := time.NewTicker(time.Millisecond / 2)
		for limit := time.Now().Add(20 * time.Millisecond); time.Now().Before(limit); {
			if r.all(func(v *gatewaytest.SealedViewer) bool {
				s, n := v.Newest("video")
				return s/10 == r.source/10 && n >= last-window
			}) {
				break
			}
			<-tick.C
		}
		tick.Stop()
	}
	return last
}

// writeUntil publishes until cond is true for all viewers.
func (r *srtpRun) writeUntil(what string, cond func(*gatewaytest.SealedViewer) bool) {
	r.t.Helper()
	limit := time.Now().Add(fixture.WaitTimeout)
	for !r.all(cond) {
		if time.Now().After(limit) {
			r.report()
			r.t.Fatalf("timed out: %s", what)
		}
		r.write(36)
	}
}

// round publishes a burst, waits until it has arrived, and has every viewer request
// some retransmissions.
func (r *srtpRun) round() {
	r.t.Helper()
	last := r.write(r.burst)
	repaired := time.Now()
	r.eventually("all packets have arrived", func() bool {
		if time.Since(repaired) > 200*time.Millisecond {
			repaired = time.Now()
			last = r.write(1) // a new packet reveals losses before it
			for _, v := range r.viewers {
				v.Repair()
			}
		}
		if len(r.faults()) > 0 {
			r.report()
			r.t.FailNow()
		}
		return r.all(func(v *gatewaytest.SealedViewer) bool {
			_, n := v.Newest("video")
			return n == last && v.Missing() == 0
		})
	})
	for _, v := range r.viewers {
		v.Ask(r.nacks)
	}
	requested := time.Now()
	r.eventually("all retransmissions have arrived", func() bool {
		if time.Since(requested) > 200*time.Millisecond {
			requested = time.Now()
			for _, v := range r.viewers {
				v.Repair()
			}
		}
		return r.all(func(v *gatewaytest.SealedViewer) bool { return v.Unanswered() == 0 })
	})
	r.p.Jump(r.jump)
}

// eventually waits for cond and reports the viewers' progress on timeout.
func (r *srtpRun) eventually(what string, cond func() bool) {
	r.t.Helper()
	limit := time.Now().Add(fixture.WaitTimeout)
	testwait.Eventually(r.t, what, func() bool {
		if cond() {
			return true
		}
		if time.Since(limit) > -time.Second {
			r.report()
			r.t.Fatalf("timed out: %s", what)
		}
		return false
	})
}

func (r *srtpRun) faults() (all []string) {
	for name, v := range r.viewers {
		_, faults := v.Counts()
		for _, f := range faults {
			all = append(all, name+": "+f)
		}
	}
	return all
}

// report logs each viewer's counters and fails the test for any fault.
func (r *srtpRun) report() {
	r.t.Helper()
	for name, v := range r.viewers {
		c, _ := v.Counts()
		source, number := v.Newest("video")
		r.t.Logf("%s: %d datagrams, %d packets, %d again, %d reports, %d wraps, %d sources; newest %d of %d, missing %d, unanswered %d",
			name, c.Datagrams, c.Media, c.Again, c.Reports, c.Wraps, c.Sources, number, source, v.Missing(), v.Unanswered())
		if c.Datagrams != c.Media+c.Again+c.Reports {
			r.t.Errorf("%s: got %d datagrams but decrypted %d", name, c.Datagrams, c.Media+c.Again+c.Reports)
		}
	}
	for _, f := range r.faults() {
		r.t.Error(f)
	}
}

// SelectLayer selects a layer for all viewers. It retries on 422, because on a busy
// machine a layer can be briefly inactive.
func (r *srtpRun) selectLayer(rid string) {
	r.t.Helper()
	body := fmt.Sprintf(`{"rid":%q}`, rid)
	for _, v := range r.viewers {
		for limit := time.Now().Add(fixture.WaitTimeout); ; {
			r.write(16)
			got := r.node.Do(r.t, "POST", v.Path+"/layer", []string{"Content-Type", "application/json"}, body)
			if got.StatusCode == http.StatusOK {
				break
			}
			if got.StatusCode != http.StatusUnprocessableEntity || time.Now().After(limit) {
				r.t.Fatalf("%s: got %d %s", body, got.StatusCode, got.Body)
			}
		}
	}
}

// receivesSource returns a predicate that reports whether a viewer's video comes from
// the source.
func receivesSource(source int) func(*gatewaytest.SealedViewer) bool {
	return func(v *gatewaytest.SealedViewer) bool { s, _ := v.Newest("video"); return s == source }
}

// publish replaces the room's publisher.
func (r *srtpRun) publish(codec string, source int, rids ...string) {
	r.t.Helper()
	if r.p != nil {
		r.p.Close()
	}
	// The publisher starts close to a sequence number wrap.
	r.source = source
	r.p = gatewaytest.PublishStamped(r.t, r.node.Node, r.room, codec, source, 65400, rids...)
	r.writeUntil(fmt.Sprintf("source %d", source), receivesSource(source))
}

func testEveryPacket(t *testing.T, r *srtpRun) {
	t.Helper()
	r.publish("VP8", 10)
	r.write(36)
	fixture.WaitLive(t, r.node.LocalURL(), r.room)
	r.join()
	gone := gatewaytest.ViewSealed(t, r.node.Node, r.room, gatewaytest.SealedOptions{Profile: dtls.SRTP_AEAD_AES_128_GCM})
	r.writeUntil("video arrives", receivesSource(10))
	wraps := func(n int) func(*gatewaytest.SealedViewer) bool {
		return func(v *gatewaytest.SealedViewer) bool { c, _ := v.Counts(); return c.Wraps >= n }
	}
	for round := 0; !r.all(wraps(1)); round++ {
		r.round()
		switch round {
		case 2:
			gone.Vanish() // packets to it are refused from here on
		case 4:
			for _, v := range r.viewers {
				v.Move()
			}
		case 200:
			t.Fatal("no sequence number wrap after 200 rounds")
		}
	}
	r.round()
	r.publish("VP8", 20)
	r.round()
	r.publish("H264", 30)
	r.round()
	r.publish("VP8", gatewaytest.NumberedSource, "a", "b", "c")
	for _, layer := range []int{2, 1, 0, 2} {
		r.selectLayer(string(rune('a' + layer)))
		r.writeUntil("the layer", receivesSource(gatewaytest.NumberedSource+layer))
		r.round()
	}
	r.report()
}

// TestPacketsOfAllSizes sends payloads of one byte, of GStreamer's size and above the
// MTU.
func TestPacketsOfAllSizes(t *testing.T) {
	t.Parallel()
	sim.Run(t, func(t *testing.T) { testAllSizes(t, "127.0.0.1") })
}

func testAllSizes(t *testing.T, host string) {
	t.Helper()
	r := newSRTPRun(t, fixture.AsNode(gatewaytest.StartOn(t, host)))
	r.jump, r.burst = 0, len(gatewaytest.StampedSizes)
	r.nacks = 2 // large packets quickly exhaust a viewer's retransmission budget
	r.publish("VP8", gatewaytest.OddSource)
	r.write(36)
	fixture.WaitLive(t, r.node.LocalURL(), r.room)
	r.join()
	r.writeUntil("video arrives", receivesSource(gatewaytest.OddSource))
	for range 8 {
		r.round()
	}
	r.report()
	for name, v := range r.viewers {
		c, _ := v.Counts()
		for _, size := range gatewaytest.StampedSizes {
			if c.Sizes[size] < 7 { // a viewer that is catching up may skip part of the first round
				t.Errorf("%s: got %d payloads of %d bytes, want 7", name, c.Sizes[size], size)
			}
		}
	}
}
