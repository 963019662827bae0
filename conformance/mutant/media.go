package mutant

import (
	"slices"
	"time"

	"github.com/pion/stun/v4"
)

// isCheck reports whether the datagram is a connectivity check from a publisher.
func (d *datagram) isCheck() bool { return d.up && d.kind == stunRequest && d.of("WHIP") }

func mediaFaults() map[string]behaviour {
	return map[string]behaviour{
		// When the server is the DTLS client, the publisher's ServerHello shows its
		// profile.
		"cm-refused": {intercept: func(d *datagram) bool {
			return d.up && d.kind == dtlsRecord && d.of("WHIP") && slices.Equal(srtpProfiles(d.data), []uint16{profileCM80})
		}},
		"checks-unanswered": behaviour{intercept: func(d *datagram) bool {
			return d.isCheck() && !slices.Contains(d.session().snapshot().addresses, d.leg.client)
		}}.alsoFails("their clients signal no candidates", mediaChecks()...),
		"consent-unanswered": {intercept: func(d *datagram) bool {
			return d.isCheck() && time.Since(d.session().firstCheck()) > 5*time.Second
		}},
		"dtls10-answered": {intercept: func(d *datagram) bool {
			old := d.up && d.kind == dtlsRecord && isDTLS10Hello(d.data)
			if old {
				d.leg.toClient(dtls10ServerHello)
			}
			return old
		}},
		"early-hello-lost": behaviour{intercept: func(d *datagram) bool {
			if d.up && d.kind == dtlsRecord && d.session() == nil {
				d.leg.blocked.Store(true)
			}
			return d.kind == dtlsRecord && d.leg.blocked.Load()
		}}.alsoFails("it first sends datagrams that look like DTLS", "WHIP-ICE-06"),
		"junk-ends": {intercept: func(d *datagram) bool {
			if d.up && d.kind == other && len(d.data) > 0 && d.data[0] >= 64 && d.data[0] < 80 { // RFC 7983 section 7
				d.leg.blocked.Store(true)
			}
			return d.leg.blocked.Load()
		}},
		"media-needs-reports": {intercept: func(d *datagram) bool {
			if d.up && d.kind == rtcpPacket && d.data[1] == 200 {
				d.leg.reported.Store(true)
			}
			return d.up && d.kind == rtpPacket && d.of("WHIP") && !d.leg.reported.Load()
		}},
		"no-keepalive": {intercept: func(d *datagram) bool {
			return !d.up && d.kind != dtlsRecord && d.kind != stunResponse && d.of("WHIP")
		}},
	}
}

// stunFaults returns the faults in the server's connectivity checks and its responses
// to them.
func stunFaults() map[string]behaviour {
	return map[string]behaviour{
		"lite-checks": behaviour{intercept: func(d *datagram) bool {
			if d.isCheck() {
				d.leg.check(d.session().snapshot(), stun.AttrICEControlled)
			}
			return false
		}}.alsoFails("the server declares ice-lite", "WHIP-ANS-08"),
		"controlling-checks": behaviour{intercept: func(d *datagram) bool {
			if d.isCheck() {
				d.leg.check(d.session().snapshot(), stun.AttrICEControlling)
			}
			return false
		}}.alsoFails("the server declares ice-lite", "WHIP-ANS-08", "WHIP-ICE-03"),
		"integrity-ignored": {intercept: func(d *datagram) bool {
			if !d.isCheck() || !d.has(stun.AttrMessageIntegrity) {
				return false
			}
			f := d.session().snapshot()
			wrong := d.ufrag() == f.ufrag && !d.isAuthentic(f.pwd)
			if wrong {
				d.forge(f.pwd)
			}
			return wrong
		}},
		"nomination-ignored": behaviour{intercept: func(d *datagram) bool {
			if !d.isCheck() || !d.has(stun.AttrUseCandidate) {
				d.leg.plain.Store(d.leg.plain.Load() || d.isCheck())
				return false
			}
			return !d.leg.plain.Load()
		}}.alsoFails("their clients nominate at once", mediaChecks()...),
		"answers-after-delete": behaviour{intercept: func(d *datagram) bool {
			ended := d.isCheck() && d.session().snapshot().ended
			if ended {
				d.forge(d.session().snapshot().pwd)
			}
			return ended
		}}.alsoFails("it sends the same checks", "WHIP-DEL-01"),
		"role-conflict-unseen": {intercept: func(d *datagram) bool {
			conflict := d.isCheck() && d.has(stun.AttrICEControlled)
			if conflict {
				d.forge(d.session().snapshot().pwd)
			}
			return conflict
		}},
		"foreign-ufrag": {intercept: func(d *datagram) bool {
			foreign := d.up && d.kind == stunRequest && d.leg.relay.find(d.ufrag()) == nil
			if foreign {
				d.forge("")
			}
			return foreign
		}},
		"unknown-attribute": {intercept: func(d *datagram) bool {
			unknown := d.isCheck() && d.has(stun.AttrType(0x7fff))
			if unknown {
				d.forge(d.session().snapshot().pwd)
			}
			return unknown
		}},
	}
}
