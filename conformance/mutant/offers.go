package mutant

import (
	"net/http"
	"slices"
	"strings"
)

const someFingerprint = "sha-256 00:11:22:33:44:55:66:77:88:99:AA:BB:CC:DD:EE:FF:00:11:22:33:44:55:66:77:88:99:AA:BB:CC:DD:EE:FF"

// acceptInvalid returns a fault that accepts offers that should be refused. change
// makes the offer valid for the backend, and answer, if not nil, adapts the answer to
// the original offer.
func acceptInvalid(protocol string, change func(*description) bool, answer func(*description)) behaviour {
	return behaviour{
		before: func(x *exchange) {
			if x.protocol == protocol {
				x.editOffer(func(d *description) bool {
					x.changed = change(d)
					return x.changed
				})
			}
		},
		after: func(x *exchange) {
			if x.changed && answer != nil {
				x.editAnswer(answer)
			}
		},
	}
}

// acceptExtraSections returns a fault that accepts sections that should be refused. It
// hides the sections that extra selects from the backend and answers them with the
// result of like.
func acceptExtraSections(protocol string, extra func(d *description, i int) bool, like func(answer *description, section []string) []string) behaviour {
	type hiddenSection struct {
		at      int
		section []string
	}
	return behaviour{
		before: func(x *exchange) {
			if x.protocol != protocol {
				return
			}
			var list []hiddenSection
			x.editOffer(func(d *description) bool {
				for i := range slices.Backward(d.media) {
					if extra(d, i) {
						list = append(list, hiddenSection{i, d.take(i)})
					}
				}
				return len(list) > 0
			})
			x.restore = func(d *description) {
				for _, f := range slices.Backward(list) {
					d.insert(f.at, like(d, f.section))
				}
			}
		},
		after: func(x *exchange) {
			if x.restore != nil {
				x.editAnswer(x.restore)
			}
		},
	}
}

// isExtraVideo reports whether section i is a video section other than the first.
func isExtraVideo(d *description, i int) bool {
	first := slices.IndexFunc(d.media, func(m []string) bool { return kindOf(m) == "video" })
	return kindOf(d.media[i]) == "video" && i != first
}

// asFirstVideo answers a section with a copy of the answer's first section of the same
// kind.
func asFirstVideo(d *description, section []string) []string {
	i := slices.IndexFunc(d.media, func(m []string) bool { return kindOf(m) == kindOf(section) })
	if i < 0 {
		return []string{section[0]}
	}
	twin := slices.DeleteFunc(slices.Clone(d.media[i]), func(line string) bool {
		return strings.HasPrefix(line, "a=ssrc") || strings.HasPrefix(line, "a=candidate:")
	})
	for j, line := range twin {
		if strings.HasPrefix(line, "a=mid:") {
			twin[j] = "a=mid:" + valueOf(section, "a=mid:")
		}
	}
	return twin
}

// isUnknownCodec reports whether section i has only codecs that no server supports.
func isUnknownCodec(d *description, i int) bool {
	if valueOf(d.media[i], "a=rtpmap:") == "" {
		return false
	}
	for _, line := range d.media[i] {
		for _, name := range []string{"opus", "h264", "vp8", "vp9", "av1", "h265", "pcmu", "pcma", "g722"} {
			if strings.HasPrefix(line, "a=rtpmap:") && strings.Contains(strings.ToLower(line), " "+name+"/") {
				return false
			}
		}
	}
	return kindOf(d.media[i]) == "audio" || kindOf(d.media[i]) == "video"
}

// hasUnusableCandidate reports whether text has an mDNS or SCTP candidate.
func hasUnusableCandidate(text string) bool {
	for line := range strings.Lines(text) {
		if fields := strings.Fields(line); strings.HasPrefix(line, "a=candidate:") && len(fields) > 4 {
			if strings.HasSuffix(fields[4], ".local") || strings.EqualFold(fields[2], "sctp") {
				return true
			}
		}
	}
	return false
}

// isOtherStream reports whether section i belongs to a different MediaStream from the
// first section.
func isOtherStream(d *description, i int) bool {
	first, _, _ := strings.Cut(valueOf(d.media[0], "a=msid:"), " ")
	stream, _, _ := strings.Cut(valueOf(d.media[i], "a=msid:"), " ")
	return first != "" && stream != "" && stream != first
}

// asRejected answers a section with port 0.
func asRejected(_ *description, section []string) []string {
	fields := strings.Fields(section[0])
	fields[1] = "0"
	return []string{strings.Join(fields, " "), "c=IN IP4 0.0.0.0", "a=mid:" + valueOf(section, "a=mid:"), "a=inactive"}
}

func offerFaults() map[string]behaviour {
	return map[string]behaviour{
		"recvonly-taken": acceptInvalid("WHIP",
			func(d *description) bool { return d.swap("a=recvonly", "a=sendonly") },
			func(d *description) { d.swap("a=recvonly", "a=sendonly") }),
		"inactive-taken": acceptInvalid("WHIP", func(d *description) bool { return d.swap("a=inactive", "a=sendonly") }, nil),
		"two-videos":     acceptExtraSections("WHIP", isExtraVideo, asFirstVideo),
		"two-streams":    acceptExtraSections("WHIP", isOtherStream, asRejected),
		"no-bundle": acceptInvalid("WHIP", func(d *description) bool {
			if len(d.media) < 2 || d.first("a=group:BUNDLE") != "" || slices.Contains(d.mids(), "") {
				return false
			}
			d.bundle()
			return true
		}, nil),
		"no-mux": acceptInvalid("WHIP", func(d *description) bool {
			if d.has("a=rtcp-mux") || len(d.media) == 0 {
				return false
			}
			d.add("a=rtcp-mux")
			return true
		}, nil),
		"active-refused": behaviour{after: func(x *exchange) {
			if x.created() && parse(string(x.body)).has("a=setup:active") {
				x.fail(http.StatusInternalServerError, "internal")
			}
		}}.alsoFails("their client is active", "WHIP-RTP-01", "WHIP-RTP-04"),
		"no-fingerprint": acceptInvalid("WHIP", func(d *description) bool {
			if d.first("a=fingerprint:") != "" || d.first("a=ice-ufrag:") == "" {
				return false
			}
			d.add("a=fingerprint:" + someFingerprint)
			return true
		}, nil),
		"short-ufrag": acceptInvalid("WHIP", func(d *description) bool {
			u := d.first("a=ice-ufrag:")
			return u != "" && len(u) < 4 && d.set("a=ice-ufrag:", u+"long")
		}, nil),
		"partial-answer": acceptExtraSections("WHIP", isUnknownCodec, asRejected),
		"mdns-refused": {after: func(x *exchange) {
			if x.created() && hasUnusableCandidate(string(x.body)) {
				x.fail(http.StatusBadRequest, "sdp-malformed")
			}
		}},
	}
}
