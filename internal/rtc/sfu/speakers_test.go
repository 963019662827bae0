package sfu

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicemedia/sluice/internal/media/packet"
)

// sound returns the level in -dBov of a talker's n-th packet, or notSent.
type sound func(n int) int

const (
	notSent = -1
	noLevel = -2 // the packet has no level
)

func steady(level int) sound { return func(int) int { return level } }

// noise varies by a few dB around level.
func noise(rng *rand.Rand, level int) sound { return func(int) int { return level - 3 + rng.IntN(7) } }

// dtx sends a quiet packet every 400 ms.
func dtx(n int) int {
	if n%20 == 0 {
		return 80
	}
	return notSent
}

// speech has syllables around level, of 120 to 300 ms, and gaps of 40 to 200 ms of background.
func speech(rng *rand.Rand, level int, background sound) sound {
	left, voiced := 0, false
	return func(n int) int {
		if left == 0 {
			voiced = !voiced
			if voiced {
				left = 6 + rng.IntN(10)
			} else {
				left = 2 + rng.IntN(9)
			}
		}
		left--
		if voiced {
			return level - 4 + rng.IntN(9)
		}
		return background(n)
	}
}

type talker struct {
	*Claim
	track *Track
	sound sound
	seq   uint16
}

// call is a room of talkers on virtual time.
type call struct {
	*testing.T
	rooms   *Rooms
	talkers map[string]*talker
	names   []string
	n       int // packets so far

	mu      sync.Mutex // guards the fields below
	current Speakers
	reports []time.Time
}

func simulateCall(t *testing.T, test func(*call)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(&call{T: t, rooms: newRooms(t, Config{}), talkers: map[string]*talker{}}) })
}

func (c *call) add(name string, s sound) {
	claim, err := c.rooms.Publish("r", name, ClaimConfig{})
	wantErr(c.T, "publish", err, nil)
	track, err := claim.AddTrack(TrackConfig{Kind: "audio", Codec: opus, Extensions: map[uint8]packet.ExtensionKind{1: packet.ExtensionAudioLevel}}, newSource(c))
	wantErr(c.T, "add track", err, nil)
	wantErr(c.T, "start", claim.Start(), nil)
	c.talkers[name], c.names = &talker{Claim: claim, track: track, sound: s}, append(c.names, name)
}

func (c *call) watch() {
	wantErr(c.T, "watch", c.rooms.WatchSpeakers("r", func(s Speakers) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.current, c.reports = s, append(c.reports, time.Now())
	}), nil)
}

func (c *call) speakers() Speakers {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.current
}

func levelPacket(seq uint16, n, level int) []byte {
	payload := bytes.Repeat([]byte{byte(n)}, 40)
	if level == noLevel {
		return datagram(seq, uint32(n*960), payload)
	}
	b := datagram(seq, uint32(n*960), append([]byte{0xbe, 0xde, 0, 1, 0x10, byte(level), 0, 0}, payload...))
	b[0] |= 0x10
	return b
}

// run lets everyone send for d, and calls each check after every packet.
func (c *call) run(d time.Duration, checks ...func()) {
	for range d / packetTime {
		c.n++
		for _, name := range c.names {
			if k := c.talkers[name]; k != nil {
				if level := k.sound(c.n); level != notSent {
					k.seq++
					k.track.receive(levelPacket(k.seq, c.n, level), time.Now())
				}
			}
		}
		time.Sleep(packetTime)
		synctest.Wait()
		for _, check := range checks {
			check()
		}
	}
}

func (c *call) want(what string, publications ...string) {
	c.Helper()
	if got := c.speakers().Publications; !slices.Equal(got, publications) {
		c.Fatalf("%s: got the speakers %v, want %v", what, got, publications)
	}
}

// listener is a speaker session.
type listener struct {
	*Subscription
	out *viewer
}

func (c *call) listen(budget string, except ...string) listener {
	s, err := c.rooms.Subscribe("r", "", SubscriptionConfig{Budget: budget, Speakers: true, Steering: Steering{Except: except}})
	wantErr(c.T, "subscribe", err, nil)
	out, _ := play(s)
	return listener{s, out}
}

// heard returns the publication of each listener.
func heard(listeners ...listener) (names []string) {
	for _, l := range listeners {
		name := ""
		if t, ok := l.out.from().(*Track); ok {
			name = t.claim.publication.name
		}
		names = append(names, name)
	}
	return names
}

// Whatever the others' backgrounds are, the one who has the turn is heard at once, leads soon,
// and is then the only speaker.
func TestSpeakersTakeTurns(t *testing.T) {
	t.Parallel()
	for seed := range uint64(8) {
		simulateCall(t, func(c *call) {
			rng := rand.New(rand.NewPCG(seed, 0))
			backgrounds := []sound{steady(127), dtx, noise(rng, 65), noise(rng, 48), noise(rng, 40)}
			for i, s := range backgrounds {
				c.add(fmt.Sprint("p", i), s)
			}
			c.watch()
			a, b := c.listen("key"), c.listen("key")
			c.run(time.Second, func() { c.want(fmt.Sprint("seed ", seed, ", background")) })
			for range 3 {
				i := rng.IntN(len(backgrounds))
				name := c.names[i]
				c.talkers[name].sound = speech(rng, 15+rng.IntN(8), backgrounds[i])
				isHeard := func() {
					if got := heard(a, b); !slices.Contains(got, name) || got[0] == got[1] {
						c.Fatalf("seed %d: %s speaks, and the sessions carry %v", seed, name, got)
					}
				}
				c.run(onsetTime)
				c.run(speechHold+2*speakerInterval, isHeard)
				c.run(time.Second, isHeard, func() { c.want(fmt.Sprint("seed ", seed), name) })
				c.talkers[name].sound = backgrounds[i]
			}
			c.run(speechHold + 2*speakerInterval)
			c.want("silence")
			for i := 2; i < len(c.reports); i++ { // the first is the initial state
				if gap := c.reports[i].Sub(c.reports[i-1]); gap < speakerInterval {
					c.Errorf("seed %d: two reports %v apart", seed, gap)
				}
			}
			if c.talkers["p0"].room.speakers.timer.Stop() {
				c.Error("the timer runs in a silent room")
			}
		})
	}
}

func TestSpeakersIgnoreClicksAndNoise(t *testing.T) {
	simulateCall(t, func(c *call) {
		rng := rand.New(rand.NewPCG(1, 0))
		c.add("typing", func(n int) int { return []int{15, 20, 70, 70, 70, 70, 70}[n%7] })
		c.add("fan", steady(127))
		c.watch()
		c.run(2*time.Second, func() { c.want("clicks") })
		c.talkers["fan"].sound = noise(rng, 40)
		c.run(floorPeriods*floorPeriod + speechHold + 2*speakerInterval)
		c.want("a fan that was switched on")
		c.talkers["fan"].sound = steady(10)
		c.run(4 * time.Second)
		c.want("loud steady sound", "fan")
		c.talkers["typing"].sound = speech(rng, 25, steady(70))
		c.run(2 * time.Second)
		c.want("speech over it", "typing", "fan")
	})
}

func TestSpeakersKeepTheirOrder(t *testing.T) {
	simulateCall(t, func(c *call) {
		syllables := func(level, phase int) sound {
			return func(n int) int { return []int{level, level, level, 70}[(n+phase)/3%4] }
		}
		c.add("ann", syllables(30, 0))
		c.add("bob", steady(70))
		c.watch()
		c.run(time.Second)
		c.talkers["bob"].sound = syllables(29, 5)
		c.run(time.Second)
		c.run(3*time.Second, func() { c.want("similar voices", "ann", "bob") })
		c.talkers["bob"].sound = syllables(15, 5)
		c.run(1500 * time.Millisecond)
		c.want("a louder voice", "bob", "ann")
		_, err := c.rooms.Mute("r", "bob", Muted{Audio: true})
		wantErr(c.T, "mute", err, nil)
		c.run(speakerInterval + packetTime)
		c.want("muted", "ann")
		c.talkers["bob"].Close()
		c.run(speakerInterval + packetTime)
		c.want("alone")
	})
}

func TestSpeakerSessions(t *testing.T) {
	simulateCall(t, func(c *call) {
		for _, name := range []string{"ann", "bob", "eve", "me", "mix"} {
			c.add(name, steady(127))
		}
		c.add("obs", steady(noLevel))
		wantErr(c.T, "put", c.rooms.Put("r", Settings{Mix: "mix"}), nil)
		c.talkers["me"].sound, c.talkers["mix"].sound = steady(10), steady(10)
		c.watch()
		a, b, other := c.listen("key", "me"), c.listen("key", "me"), c.listen("other")
		want := func(what string, names ...string) {
			c.Helper()
			if got := heard(a, b); !slices.Equal(got, names) {
				c.Fatalf("%s: the sessions carry %v, want %v", what, got, names)
			}
		}
		c.run(time.Second)
		first := slices.Index(heard(a, b), "obs")
		if first == 1 {
			a, b = b, a
		}
		want("at first", "obs", "ann")
		if got := heard(other); got[0] != "me" {
			c.Errorf("the session of another budget carries %v, want me", got)
		}
		if got := c.speakers().Unmeasured; !slices.Equal(got, []string{"obs"}) {
			c.Errorf("got the unmeasured publications %v", got)
		}

		onset := c.talkers["eve"].seq + 1
		c.talkers["eve"].sound = steady(20)
		c.run(100 * time.Millisecond)
		want("eve speaks", "obs", "eve")
		if got := b.out.seqs(); !slices.Equal(got, []uint16{onset - 1, onset, onset + 1, onset + 2, onset + 3, onset + 4}) {
			c.Errorf("speech began at packet %d, and the session got %v", onset, got)
		}

		tile, err := c.rooms.Subscribe("r", "eve", SubscriptionConfig{Budget: "key"})
		wantErr(c.T, "subscribe", err, nil)
		play(tile)
		c.run(packetTime)
		want("a tile has eve's audio", "obs", "ann")
		_, err = tile.Steer(func(s *Steering) { s.NoAudio = true }, nil)
		wantErr(c.T, "steer", err, nil)
		c.run(packetTime)
		want("the tile's audio is paused", "obs", "eve")

		c.talkers["bob"].sound = steady(20)
		c.run(100 * time.Millisecond)
		want("two speak", "bob", "eve")
		c.talkers["bob"].sound = steady(127)
		c.run(speechHold + 2*speakerInterval)
		want("bob has finished", "obs", "eve")
		if !c.talkers["ann"].track.Wanted() {
			c.Error("an edge would not pull the audio of a silent publication")
		}
	})
}

func TestSpeakerSessionGetsNoMutedAudio(t *testing.T) {
	simulateCall(t, func(c *call) {
		c.add("ann", steady(127))
		l := c.listen("key")
		c.run(100 * time.Millisecond)
		_, err := c.rooms.Mute("r", "ann", Muted{Audio: true})
		wantErr(c.T, "mute", err, nil)
		c.talkers["ann"].sound = steady(20)
		c.run(100 * time.Millisecond)
		_, err = c.rooms.Mute("r", "ann", Muted{})
		wantErr(c.T, "unmute", err, nil)
		next := c.talkers["ann"].seq + 1
		c.run(2 * packetTime)
		if got := l.out.seqs(); !slices.Equal(got, []uint16{next, next + 1}) {
			c.Errorf("the mute ended before packet %d, and the session got %v", next, got)
		}
	})
}

func TestVoiceMeterDoesNotAllocate(t *testing.T) {
	var v voiceMeter
	p := &packet.Packet{Payload: make([]byte, 40), Extensions: []packet.HeaderExtension{{Kind: packet.ExtensionAudioLevel, Value: []byte{0}}}}
	if n := testing.AllocsPerRun(1000, func() {
		p.Seq, p.Timestamp, p.Extensions[0].Value[0] = p.Seq+1, p.Timestamp+960, byte(p.Seq%100)
		v.observe(p, 48000, time.Duration(p.Seq)*packetTime)
	}); n != 0 {
		t.Errorf("got %v allocations per packet", n)
	}
}

// BenchmarkUnwatchedAudio measures a packet with a level that nobody receives.
func BenchmarkUnwatchedAudio(b *testing.B) {
	rs := NewRooms(Config{}, nopLog())
	b.Cleanup(rs.Close)
	claim, _ := rs.Publish("r", "", ClaimConfig{})
	track, _ := claim.AddTrack(TrackConfig{Kind: "audio", Codec: opus, Extensions: map[uint8]packet.ExtensionKind{1: packet.ExtensionAudioLevel}}, newSource(b))
	packet, now := levelPacket(0, 0, 40), time.Now()
	b.ReportAllocs()
	for n := 0; b.Loop(); n++ {
		packet[2], packet[3] = byte(n>>8), byte(n)
		track.receive(packet, now)
	}
}
