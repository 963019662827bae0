package mutant

// twins lists the WHIP faults that also have a WHEP variant, with the other checks that
// the variant is expected to fail.
var twins = []struct {
	name   string
	reason string
	also   []string
}{
	{name: "405-without-allow"},
	{name: "created-200", reason: "no check considers the session created", also: append(viewingChecks(), "WHEP")},
	{name: "any-type"},
	{name: "type-code-400"},
	{name: "location-guessable"},
	{name: "answer-unbundled"},
	{name: "no-candidates", reason: "no client can connect", also: append(viewingChecks(),
		"WHEP-PLAY", "WHEP-LAY", "WHEP-RST", "WHEP-DEL", "WHEP-TRK-05", "WHEP-ANS-06", "WHEP-SSE-15", "WHEP-SSE-16")},
	{name: "lite-unsaid", reason: "restart responses still declare ice-lite", also: []string{"WHEP-RST-03"}},
	{name: "answer-actpass", reason: "both sides take the same DTLS role", also: []string{"WHEP-PLAY", "WHEP-LAY", "WHEP-RST", "WHEP-DEL", "WHEP-TRK-05"}},
	{name: "foreign-payload-type"},
	{name: "patch-any-type", reason: "they answer with SDP", also: []string{"WHEP-CTR"}},
	{name: "etag-weak", reason: "the ETag of a restart has the same fault", also: []string{"WHEP-RST-02"}},
	{name: "star-refused", reason: "they restart with it", also: []string{"WHEP-PATCH-02", "WHEP-RST"}},
	{name: "patch-unlimited"},
	{name: "trickle-400", reason: "they trickle to see whether a session is intact", also: trickleChecks},
	{name: "etag-on-204"},
	{name: "bad-candidate-400"},
	{name: "session-level-refused", reason: "their fragments have session-level credentials", also: trickleChecks},
	{name: "restart-204", reason: "there is no restart", also: []string{"WHEP-RST"}},
	{name: "restart-no-etag", reason: "it checks the same header", also: []string{"WHEP-PATCH-03"}},
	{name: "restart-ice-options"},
	{name: "lost-restart-lives", reason: "they wait for the session of a lost client to end", also: []string{"WHEP-DEL", "WHEP-CTR-05"}},
	{name: "delete-if-match"},
	{name: "preflight-401"},
	{name: "redirect-301"},
	{name: "link-slashes"},
	{name: "auth-400"},
}

// trickleChecks lists the WHEP checks that send trickle fragments.
var trickleChecks = []string{"WHEP-TRK", "WHEP-PATCH", "WHEP-RST", "WHEP-EXT-02", "WHEP-HTTP-01", "WHEP-HTTP-09"}

// twinFaults derives the WHEP variants from the WHIP faults in of.
func twinFaults(of map[string]behaviour) map[string]behaviour {
	all := map[string]behaviour{}
	for _, t := range twins {
		b := of[t.name]
		all["whep-"+t.name] = behaviour{
			before: mirrored(b.before), after: mirrored(b.after), also: t.also, reason: t.reason, needs: b.needs,
		}
	}
	return all
}

// mirrored adapts a WHIP hook so that it applies to WHEP exchanges instead.
func mirrored(f func(*exchange)) func(*exchange) {
	if f == nil {
		return nil
	}
	return func(x *exchange) {
		if x.protocol != "WHEP" {
			return
		}
		x.protocol = "WHIP"
		f(x)
		x.protocol = "WHEP"
	}
}
