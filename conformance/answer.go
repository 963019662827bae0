package conformance

import (
	"fmt"
	"slices"
	"strings"
)

// The functions in this file compare an answer with its offer. Each checks one property
// and returns the violations, or nil. The WHIP and WHEP checks share them.

// reportFaults fails the check with each of the faults.
func (t *T) reportFaults(faults []string) {
	for _, f := range faults {
		t.Errorf("%s", f)
	}
}

// sectionFaults checks that the answer's sections match the offer's in number, order,
// kind, protocol and mid.
func sectionFaults(offer, answer *description) []string {
	if len(offer.sections) != len(answer.sections) {
		return []string{fmt.Sprintf("expected %d media sections as in the offer, got %d", len(offer.sections), len(answer.sections))}
	}
	var faults []string
	for i := range offer.sections {
		o, a := &offer.sections[i], &answer.sections[i]
		if o.kind != a.kind || o.proto != a.proto {
			faults = append(faults, fmt.Sprintf("section %d: expected %s %s, got %s %s", i, o.kind, o.proto, a.kind, a.proto))
		}
		if o.mid() != a.mid() || len(a.values("mid")) > 1 {
			faults = append(faults, fmt.Sprintf("section %d: expected mid %q, got %q", i, o.mid(), strings.Join(a.values("mid"), " and ")))
		}
	}
	return faults
}

// directionFaults checks that every accepted audio and video section has the direction
// want.
func directionFaults(answer *description, want string) []string {
	var faults []string
	for i := range answer.sections {
		s := &answer.sections[i]
		if s.rejected() || s.kind != "audio" && s.kind != "video" {
			continue
		}
		if got := answer.directions(s); len(got) != 1 || got[0] != want {
			faults = append(faults, fmt.Sprintf("section %d (%s): expected %s, got %s", i, s.kind, want, strings.Join(got, " and ")))
		}
	}
	return faults
}

// rejectionFaults checks that no section is rejected.
func rejectionFaults(answer *description) []string {
	var faults []string
	for i := range answer.sections {
		if s := &answer.sections[i]; s.rejected() {
			faults = append(faults, fmt.Sprintf("section %d (%s): expected it to be accepted, got port 0 without bundle-only", i, s.kind))
		}
	}
	return faults
}

// bundleFaults checks that the answer has one BUNDLE group with all accepted sections
// of the offered group.
func bundleFaults(offer, answer *description) []string {
	groups, offered := answer.bundles(), offer.bundles()
	if len(offered) == 0 {
		if len(groups) > 0 {
			return []string{fmt.Sprintf("expected no BUNDLE group, since none was offered, got %v", groups)}
		}
		return nil
	}
	var want []string
	for _, mid := range offered[0] {
		if s := answer.byMID(mid); s != nil && !s.rejected() {
			want = append(want, mid)
		}
	}
	if len(groups) != 1 || !slices.Equal(groups[0], want) {
		return []string{fmt.Sprintf("expected one BUNDLE group of %v, got %v", want, groups)}
	}
	return nil
}

// bundled returns the accepted sections in the BUNDLE group, or all accepted sections
// if there is no group.
func (d *description) bundled() []*section {
	var list []*section
	groups := d.bundles()
	for i := range d.sections {
		s := &d.sections[i]
		if s.rejected() || len(groups) > 0 && !slices.Contains(groups[0], s.mid()) {
			continue
		}
		list = append(list, s)
	}
	return list
}

// muxFaults checks for rtcp-mux in the tagged section or, if all is set, in every
// bundled section.
func muxFaults(answer *description, all bool) []string { return flagFaults(answer, "rtcp-mux", all) }

// flagFaults checks for a property attribute in the tagged section or, if all is set,
// in every bundled section.
func flagFaults(answer *description, name string, all bool) []string {
	var faults []string
	tagged := answer.tagged()
	for _, s := range answer.bundled() {
		if (all || s == tagged) && !s.has(name) {
			faults = append(faults, fmt.Sprintf("section with mid %q: expected a=%s, got none", s.mid(), name))
		}
	}
	return faults
}

// setupFaults checks that the answer's DTLS role complements the offer's.
func setupFaults(offer, answer *description) []string {
	allowed := []string{"active", "passive"}
	switch offer.transportAttr("setup") {
	case "active":
		allowed = []string{"passive"}
	case "passive":
		allowed = []string{"active"}
	}
	var faults []string
	tagged := answer.tagged()
	for _, s := range answer.bundled() {
		got := answer.inherited(s, "setup")
		if len(got) == 0 && s != tagged { // inherited from the tagged section
			continue
		}
		if len(got) != 1 || !slices.Contains(allowed, got[0]) {
			faults = append(faults, fmt.Sprintf("section with mid %q: expected setup %s to an offer of %q, got %q",
				s.mid(), strings.Join(allowed, " or "), offer.transportAttr("setup"), strings.Join(got, " ")))
		}
	}
	return faults
}

// fingerprintFaults checks for a fingerprint of SHA-256 or stronger.
func fingerprintFaults(answer *description) []string {
	if f := answer.transportAttr("fingerprint"); !fingerprintForm.MatchString(f) {
		return []string{fmt.Sprintf("expected a fingerprint of sha-256 or longer, got %q", f)}
	}
	return nil
}

// credentialFaults checks the length and characters of the ICE credentials (RFC 8839
// section 5.4).
func credentialFaults(d *description) []string {
	var faults []string
	ufrag, pwd := d.transportAttr("ice-ufrag"), d.transportAttr("ice-pwd")
	if len(ufrag) < 4 || len(ufrag) > 256 || !iceChars.MatchString(ufrag) {
		faults = append(faults, fmt.Sprintf("expected an ice-ufrag of 4 to 256 ICE characters, got %q", ufrag))
	}
	if len(pwd) < 22 || len(pwd) > 256 || !iceChars.MatchString(pwd) {
		faults = append(faults, fmt.Sprintf("expected an ice-pwd of 22 to 256 ICE characters, got %d of them", len(pwd)))
	}
	return faults
}

// sizeFaults checks that the answer fits in 8 KiB, the smallest known client buffer.
func sizeFaults(answer *description) []string {
	if n := len(answer.text); n > 8<<10 {
		return []string{fmt.Sprintf("expected at most 8192 bytes, got %d", n)}
	}
	return nil
}
