package srt

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/datarhei/gosrt/packet"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/test/frametest"
	"github.com/sluicemedia/sluice/internal/base/pending"
)

var plain = options{streamID: "publish:room:marker-key"}

func TestStreamID(t *testing.T) {
	for id, want := range map[string]string{
		"publish:a":                       "a||",
		"publish:a/b:k:/=":                "a|b|k:/=",
		"publish%3Aa%2Fb%3Ak+":            "a|b|k+",
		"#!::s=k==,u=x,r=a/b,m=publish":   "a|b|k==",
		"%23!::m=publish,r=a":             "a||",
		"%23%21%3A%3Am%3Dpublish%2Cr%3Da": "a||",
		"a":                               "a||",
		" a/b\n":                          "a|b|",
		"#!::r=a,s=k":                     "a||k",
		"":                                "", "read:a": "", "publish:": "", "#!::r=a,m=request": "", "#!::s=k": "",
	} {
		r, ok := ParseStreamID(id)
		if got := r.Room + "|" + r.Publication + "|" + r.Key; ok != (want != "") || ok && got != want {
			t.Errorf("%q: got %q, %t, want %q", id, got, ok, want)
		}
	}
}

func TestDefaultStreamID(t *testing.T) {
	for id, want := range map[string]string{"": "yard|key", "hall": "hall|"} {
		simulate(t, 1, Config{DefaultStreamID: "publish:yard:key"}, func(s *simulation) {
			requests := make(chan bridge.Request, 1)
			serve(s, s.listener, func(e bridge.Encoder) { requests <- e.Request() })
			_, _ = s.dial(options{streamID: id}) // the handler does not accept it
			if r := <-requests; r.Room+"|"+r.Key != want {
				t.Errorf("%q: got %+v, want %s", id, r, want)
			}
		})
	}
}

// At this rate of loss, each packet of the handshake is lost with some seed.
func TestLossAndSlowDecision(t *testing.T) {
	for seed := range uint64(20) {
		simulate(t, seed, Config{Passphrase: passphrase}, func(s *simulation) {
			handle, results := collect(3 * time.Second)
			serve(s, s.listener, handle)
			s.client.SetLoss(0.2)
			w := must(s.dial(options{streamID: plain.streamID, passphrase: passphrase, latency: 4 * time.Second}))
			s.play(w, frametest.Clip(25))
			s.client.SetLoss(0)
			time.Sleep(2 * time.Second)
			w.Close()
			got := <-results
			wantError(s, got.err, io.EOF)
			frametest.Want(s, got.frames, frametest.Clip(25))
			time.Sleep(time.Minute)
			if len(results) > 0 {
				s.Error("a repeated handshake became another request")
			}
			s.wantEmpty()
		})
	}
}

func TestDefaultLatencyRepairsLoss(t *testing.T) {
	simulate(t, 1, Config{}, func(s *simulation) {
		handle, results := collect(0)
		serve(s, s.listener, handle)
		w := must(s.dial(plain))
		var all []bridge.Frame
		for i := range 450 { // 10 Mbit/s, and more than a window
			all = append(all, frametest.Video(i, 25000))
		}
		s.client.SetLoss(0.05)
		s.play(w, all)
		s.client.SetLoss(0)
		time.Sleep(time.Second)
		w.Close()
		if got := len((<-results).frames); got < len(all)*99/100 {
			s.Errorf("got %d frames, want 99 %% of %d", got, len(all))
		} else {
			s.Logf("%d of %d frames", got, len(all))
		}
	})
}

func (s *simulation) wantEmpty() {
	l := s.listener
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.encoders) + len(l.receivers) + l.config.Pending.Len(); n != 0 {
		s.Errorf("got %d entries, want none", n)
	}
}

func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		required     string
		caller       options
		status, code int
		unauthorized bool
		log          string
	}{
		{"", plain, 401, 1401, true, ""},
		{"", plain, 403, 1403, true, ""},
		{"", plain, 409, 1409, false, ""},
		{"", plain, 503, 1503, false, ""},
		{"", options{streamID: "read:marker"}, 0, 1400, false, "stream ID must"},
		{"", options{}, 0, 1400, false, "--srt-default-stream-id"},
		{"", options{streamID: plain.streamID + strings.Repeat("k", 512)}, 0, 1400, false, "512 bytes"},
		{"", options{streamID: plain.streamID, passphrase: passphrase, latency: 0}, 0, 1011, true, "has none"},
		{passphrase, plain, 0, 1011, true, "is required"},
		{passphrase, options{streamID: plain.streamID, passphrase: passphrase + "x", latency: 0}, 0, 1010, true, "is wrong"},
	} {
		simulate(t, 1, Config{Passphrase: c.required}, func(s *simulation) {
			serve(s, s.listener, func(e bridge.Encoder) { e.Refuse(c.status, "") })
			_, err := s.dial(c.caller)
			if !strings.HasSuffix(fmt.Sprint(err), fmt.Sprint(c.code)) || errors.Is(err, bridge.ErrUnauthorized) != c.unauthorized {
				s.Errorf("got %v, want %+v", err, c)
			}
			if !s.log.Contains(c.log) || s.log.Contains("marker") {
				s.Errorf("got log %q, want %q and no secret", s.log.String(), c.log)
			}
		})
	}
}

func TestWrongPassphrasesAreLimited(t *testing.T) {
	var failures atomic.Int32
	count := func(netip.Addr) bool { return failures.Add(1) > 1 }
	simulate(t, 1, Config{Passphrase: passphrase, WrongPassphrase: count}, func(s *simulation) {
		serve(s, s.listener, func(e bridge.Encoder) { e.Refuse(409, "") })
		try := func(host byte, secret, code string, counted int32) {
			_, err := s.dialFrom(host, options{streamID: plain.streamID, passphrase: secret, latency: 0})
			if !strings.HasSuffix(fmt.Sprint(err), code) || failures.Load() != counted {
				s.Errorf("got %v after %d failures, want %s after %d", err, failures.Load(), code, counted)
			}
		}
		try(1, passphrase+"x", "1010", 1)
		try(1, passphrase+"x", "1429", 2)
		try(1, passphrase, "1409", 2)

		e := encoder{listener: s.listener, remote: netip.MustParseAddrPort("127.0.0.3:1"), valid: true, handshake: packet.CIFHandshake{
			Version: 5, HasHS: true, SRTHS: liveMode(0), HasKM: true, SRTKM: &packet.CIFKeyMaterialExtension{Cipher: 2},
		}}
		codes := map[packet.HandshakeType]int{}
		for range 400 {
			code, _ := e.check()
			codes[code]++
		}
		if codes[rejectBadSecret] != 300 || codes[rejectStatus+429] != 100 {
			s.Errorf("got the rejections %#v, want 300 passphrases checked and 100 not", codes)
		}
		try(2, passphrase, "1409", 2)
	})
}

func TestPendingCallersGiveWay(t *testing.T) {
	simulate(t, 1, Config{}, func(s *simulation) {
		serve(s, s.listener, func(e bridge.Encoder) {
			time.Sleep(2 * time.Second)
			e.Refuse(409, "")
		})
		var callers sync.WaitGroup
		for host, code := range map[byte]string{1: "1409", 2: "1005"} {
			callers.Go(func() {
				if _, err := s.dialFrom(host, plain); !strings.HasSuffix(fmt.Sprint(err), code) {
					s.Errorf("host %d: got %v, want the code %s", host, err, code)
				}
			})
		}
		time.Sleep(time.Second)
		var flood []*pending.Entry
		for range pending.MaxConnections - 1 {
			flood = append(flood, s.listener.config.Pending.Add(netip.MustParseAddr("127.0.0.2"), func(error) {}))
		}
		callers.Wait()
		for _, e := range flood {
			e.Remove()
		}
		time.Sleep(2 * lingerTime)
		s.wantEmpty()
	})
}

func TestEndOfConnection(t *testing.T) {
	for name, c := range map[string]struct {
		act         func(*simulation, *writer)
		after       time.Duration
		read, write error
	}{
		"no frames":       {func(*simulation, *writer) {}, bridge.SilenceTimeout, os.ErrDeadlineExceeded, io.ErrClosedPipe},
		"outage":          {func(s *simulation, _ *writer) { s.client.SetLoss(1) }, bridge.SilenceTimeout, os.ErrDeadlineExceeded, os.ErrDeadlineExceeded},
		"listener closed": {func(s *simulation, _ *writer) { s.listener.Close() }, 0, net.ErrClosed, io.ErrClosedPipe},
		"writer closed":   {func(_ *simulation, w *writer) { w.Close() }, 0, io.EOF, net.ErrClosed},
		"not MPEG-TS":     {func(_ *simulation, w *writer) { _ = w.to.write(make([]byte, 64<<10+1)) }, 0, bridge.ErrMalformed, io.ErrClosedPipe},
		"clear text":      {func(s *simulation, w *writer) { w.to.keys = nil; s.play(w, frametest.Clip(3)); w.Close() }, 0, io.EOF, net.ErrClosed},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, Config{Passphrase: passphrase}, func(s *simulation) {
				handle, results := collect(0)
				serve(s, s.listener, handle)
				w, start := must(s.dial(options{streamID: plain.streamID, passphrase: passphrase, latency: 0})), time.Now()
				c.act(s, w)
				got := <-results
				wantError(s, got.err, c.read)
				frametest.Want(s, got.frames, nil)
				if took := time.Since(start).Round(time.Second); took != c.after {
					s.Errorf("ended after %v, want %v", took, c.after)
				}
				time.Sleep(time.Second)
				wantError(s, w.Write(frametest.Video(0, 10)), c.write)
			})
		})
	}
}

func TestStalledReaderStopsSender(t *testing.T) {
	simulate(t, 1, Config{}, func(s *simulation) {
		serve(s, s.listener, func(e bridge.Encoder) { must(e.Accept()); <-s.Context().Done() })
		w := must(s.dial(plain))
		time.Sleep(time.Minute) // an idle sender stays connected
		var err error
		for err == nil {
			err = w.to.write([]byte{1})
			time.Sleep(100 * time.Microsecond)
		}
		wantError(s, err, os.ErrDeadlineExceeded)
		if w.to.count != windowSize+queueSize {
			s.Errorf("sent %d packets, want %d", w.to.count, windowSize+queueSize)
		}
	})
}

func TestReceiverOrder(t *testing.T) {
	simulate(t, 1, Config{}, func(s *simulation) {
		const first = packet.MAX_SEQUENCENUMBER - 1
		r := newReceiver(peer{write: func([]byte) {}}, first, time.Second)
		go r.run()
		defer r.close()
		for _, step := range []struct {
			send, want []int
			delay      time.Duration
		}{
			{[]int{0, 2, 2, 3, 1, 0}, []int{0, 1, 2, 3}, 0},
			{[]int{6}, []int{6}, time.Second},
			{[]int{5, 1 << 29}, []int{1 << 29}, 0},
		} {
			start := time.Now()
			for _, n := range step.send {
				p := packet.NewPacket(nil)
				p.Header().PacketSequenceNumber = sequence(first + uint32(n))
				r.enqueue(p)
			}
			for _, want := range step.want {
				if got := distance(first, (<-r.out).Header().PacketSequenceNumber); got != want || time.Since(start) != step.delay {
					s.Errorf("got packet %d after %v, want %d after %v", got, time.Since(start), want, step.delay)
				}
			}
		}
	})
}

// FuzzDatagram gives a datagram to each side of a connection, and to the handshake with a valid cookie.
func FuzzDatagram(f *testing.F) {
	seeds := peer{start: time.Now(), write: func(b []byte) { f.Add(b); f.Add(slices.Concat(b, []byte{0})) }}
	seeds.control(packet.CTRLTYPE_HANDSHAKE, 0, &packet.CIFHandshake{
		Version: 5, HandshakeType: packet.HSTYPE_CONCLUSION, HasHS: true, SRTHS: liveMode(0), HasSID: true, StreamId: plain.streamID,
	})
	seeds.control(packet.CTRLTYPE_ACK, 1, &packet.CIFACK{})
	seeds.control(packet.CTRLTYPE_NAK, 0, nil)
	seeds.send(packet.NewPacket(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		p, ok := parsePacket(b)
		if !ok {
			return
		}
		simulate(t, 1, Config{}, func(s *simulation) {
			defer s.listener.handlers.Wait()
			nobody := peer{write: func([]byte) {}}
			e := &encoder{listener: s.listener, peer: nobody, remote: netip.MustParseAddrPort("127.0.0.1:1")}
			e.handshake, e.valid = parseHandshake(p)
			if isHandshake(p) {
				e.serve(func(e bridge.Encoder) { must(e.Accept()) })
			} else if p.Header().IsControlPacket {
				_ = (&sender{peer: nobody, unacked: []sentPacket{{datagram: make([]byte, headerSize)}}}).handle(p)
			}
			r := newReceiver(nobody, 0, minNAKInterval)
			r.enqueue(p)
			time.AfterFunc(2*minNAKInterval, r.close)
			r.run()
		})
	})
}

func FuzzStreamID(f *testing.F) {
	f.Add("%23!::m=publish,r=a/b,s=k")
	f.Fuzz(func(t *testing.T, id string) {
		if r, ok := ParseStreamID(id); ok && (r.Room == "" || strings.Contains(r.Room, "/")) {
			t.Errorf("got room %q", r.Room)
		}
	})
}
