package mutant

import (
	"slices"
	"strings"
)

// answerFault returns a fault that edits the answers to publishers.
func answerFault(f func(*description)) behaviour {
	return behaviour{after: func(x *exchange) {
		if x.created() {
			x.editAnswer(f)
		}
	}}
}

// dropFault returns a fault that removes lines from the answers to publishers.
func dropFault(prefixes ...string) behaviour {
	return answerFault(func(d *description) { d.drop(prefixes...) })
}

// alsoFails returns b with the other checks that are expected to fail, and the reason.
func (b behaviour) alsoFails(reason string, also ...string) behaviour {
	b.also, b.reason = also, reason
	return b
}

// beforeCandidate inserts a line before the first candidate.
func beforeCandidate(d *description, line func(first string) string) {
	for i, m := range d.media {
		if at := slices.IndexFunc(m, func(l string) bool { return strings.HasPrefix(l, "a=candidate:") }); at >= 0 {
			d.media[i] = slices.Insert(m, at, line(m[at]))
			return
		}
	}
}

// sameUfrag shows the same server ufrag to all sessions. The relay tells the sessions
// apart by the client's ufrag, so they still connect.
func sameUfrag() behaviour {
	const shared = "sharedUfrag"
	return behaviour{
		after: func(x *exchange) {
			if !x.created() && !x.restarted() {
				return
			}
			d := parse(string(x.text))
			d.set("a=ice-ufrag:", shared)
			x.text = []byte(d.String())
			if x.session != nil {
				x.session.update(func(f *sessionState) { f.shownUfrag = shared })
				x.proxy.relay.registerRemote(x.session)
			}
		},
		intercept: func(d *datagram) bool {
			server, client, _ := strings.Cut(d.username(), ":")
			if !d.up || d.kind != stunRequest || server != shared {
				return false
			}
			if s := d.leg.relay.find(client); s != nil {
				d.leg.session.Store(s)
				if f := s.snapshot(); d.isAuthentic(f.pwd) {
					d.rewrite(f.ufrag+":"+client, f.pwd)
				}
			}
			return true
		},
	}
}

func answerFaults() map[string]behaviour {
	return map[string]behaviour{
		"no-sections": answerFault(func(d *description) { d.media = nil }).
			alsoFails("there are no sections to check or to connect", append(mediaChecks(), "WHIP-ANS", "WHIP-OFFER")...),
		"mids-swapped":     answerFault(swapMids).alsoFails("they match sections by mid", "WHIP-OFFER-04", "WHEP-SSE-14"),
		"answer-sendrecv":  answerFault(func(d *description) { d.swap("a=recvonly", "a=sendrecv") }),
		"answer-unbundled": dropFault("a=group:BUNDLE ").alsoFails("it checks the same line", "WHIP-OFFER-08"),
		"bundle-first-only": answerFault(func(d *description) {
			if mids := d.mids(); len(mids) > 1 {
				d.set("a=group:BUNDLE ", mids[0])
			}
		}).alsoFails("it checks the same line", "WHIP-ANS-04"),
		"section-refused": answerFault(func(d *description) {
			if last := len(d.media) - 1; last > 0 {
				fields := strings.Fields(d.media[last][0])
				fields[1] = "0"
				d.media[last][0] = strings.Join(fields, " ")
			}
		}).alsoFails("they expect every section to be accepted and bundled", "WHIP-ANS-04", "WHIP-OFFER-04", "WHIP-OFFER-08"),
		"answer-no-mux": dropFault("a=rtcp-mux"),
		"no-mux-only":   dropFault("a=rtcp-mux-only"),
		"answer-actpass": answerFault(func(d *description) { d.set("a=setup:", "actpass") }).
			alsoFails("both sides take the same DTLS role", mediaChecks()...),
		"lite-unsaid":          dropFault("a=ice-lite").alsoFails("a server that is not lite must send checks, and its restart responses still declare ice-lite", "WHIP-ICE-01", "WHIP-TRK-03", "WHIP-RST-06"),
		"no-candidates":        dropFault("a=candidate:").alsoFails("no client can connect", mediaChecks()...),
		"no-end-of-candidates": dropFault("a=end-of-candidates"),
		"no-ice-options":       dropFault("a=ice-options:").alsoFails("restart responses still have ice-options", "WHIP-RST-06"),
		"tcp-first": answerFault(func(d *description) {
			beforeCandidate(d, func(string) string {
				return "a=candidate:9 1 tcp 1671430143 127.0.0.1 9 typ host tcptype passive"
			})
		}),
		"component-2": answerFault(func(d *description) {
			beforeCandidate(d, func(first string) string {
				fields := strings.Fields(first)
				fields[1] = "2"
				return strings.Join(fields, " ")
			})
		}),
		"answer-large": answerFault(func(d *description) {
			d.add(slices.Repeat([]string{"a=x-padding:" + strings.Repeat("x", 200)}, 45)...)
		}),
		"foreign-payload-type": answerFault(func(d *description) {
			for i, m := range d.media {
				d.media[i] = append(m, "a=rtpmap:77 foreign/90000")
				d.media[i][0] += " 77"
			}
		}),
		"feedback-added": answerFault(func(d *description) {
			for i, m := range d.media {
				if list := formats(m); len(list) > 0 {
					d.media[i] = append(m, "a=rtcp-fb:"+list[0]+" ack ccfb")
				}
			}
		}),
		"rsize-added": answerFault(func(d *description) {
			d.drop("a=rtcp-rsize")
			d.add("a=rtcp-rsize")
		}),
		"answer-lf": {after: func(x *exchange) {
			if x.created() {
				x.text = []byte(strings.ReplaceAll(string(x.text), "\r\n", "\n"))
			}
		}},
		"same-credentials": sameUfrag().alsoFails("restart responses have the same ufrag", "WHIP-RST-03"),
	}
}

// swapMids exchanges the mids of the first two sections.
func swapMids(d *description) {
	mids := d.mids()
	if len(mids) < 2 {
		return
	}
	for i, mid := range []string{mids[1], mids[0]} {
		for j, line := range d.media[i] {
			if strings.HasPrefix(line, "a=mid:") {
				d.media[i][j] = "a=mid:" + mid
			}
		}
	}
}

// registerRemote registers a session under its client's ufrag.
func (r *relay) registerRemote(s *session) {
	f := s.snapshot()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.byUfrag[f.remoteUfrag] = s
}
