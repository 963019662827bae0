package health

import (
	"fmt"
	"maps"
	"slices"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// Verdict says where a room's stream has a problem.
type Verdict string

// The verdicts.
const (
	Good    Verdict = "good"
	Offline Verdict = "offline"
	Encoder Verdict = "encoder" // or its link
	Node    Verdict = "node"
	Viewers Verdict = "viewers" // their links or decoders
)

func (v Verdict) affectsAll() bool { return v == Encoder || v == Node }

func (v Verdict) isProblem() bool { return v.affectsAll() || v == Viewers }

// strugglingShare is one in how many viewers must struggle. A large audience always has some.
const strugglingShare = 20

const nodeRemedy = "Stop other programs on its machine, transcode fewer rooms, or add a node."

// Judgment is a verdict with its reasons, in the JSON of the API.
type Judgment struct {
	Verdict  Verdict         `json:"verdict"`
	Evidence string          `json:"evidence"`
	Remedy   string          `json:"remedy,omitempty"`
	Cause    diagnosis.Cause `json:"cause,omitempty"`    // of Session, or of the viewers
	Session  string          `json:"session,omitempty"`  // the publisher that has the problem
	Node     string          `json:"node,omitempty"`     // the one that is overloaded
	Repaired bool            `json:"repaired,omitempty"` // viewers do not notice the problem
}

// judge gives a room its verdict. A node's overload looks like a problem of the encoder, and that like
// one of the viewers, so they are tested in this order.
func judge(info sfu.RoomInfo, t total) Judgment {
	if !info.Live {
		for _, id := range slices.Sorted(maps.Keys(t.Publishers)) {
			if cause := t.Publishers[id].Cause; cause != "" {
				return blamePublisher(Offline, id, cause)
			}
		}
		return Judgment{Verdict: Offline, Evidence: "Nothing is being published.", Remedy: "Start the encoder, or check the room's source."}
	}
	if info.IsOffAir() {
		return Judgment{
			Verdict: Offline, Evidence: fmt.Sprintf("The selected program, %s, is not live, so viewers of the room get nothing.", info.Settings.Program),
			Remedy: "Start its encoder, put another publication on air, or set a backup.",
		}
	}
	if t.overloaded != "" {
		return Judgment{
			Verdict: Node, Node: t.overloaded, Evidence: fmt.Sprintf("The node %s %s.", t.overloaded, t.overload),
			Remedy: nodeRemedy,
		}
	}
	for _, p := range programFirst(info) {
		if p.Live && p.Delivery == sfu.SlowTranscoder {
			return Judgment{Verdict: Node, Evidence: "The stream arrives on time, but ffmpeg on the node does not convert its video in time.", Remedy: nodeRemedy}
		}
		cause := t.Publishers[p.Session].Cause
		if cause == diagnosis.CauseSilent && !isFault(cause, p) { // it may be one of many gaps
			cause = diagnosis.Cause(p.Delivery)
		}
		if p.Live && isFault(cause, p) {
			return blameEncoder(p, t.Publishers[p.Session].Protocol, cause)
		}
	}
	// One viewer's word counts only if there is no other.
	if t.NotDecoding >= min(2, max(1, t.Viewers)) && t.NotDecoding*strugglingShare >= t.Viewers {
		return blameDecoding(t.sessions)
	}
	if !t.awaitsEncoder && t.Struggling > 0 && t.Struggling*strugglingShare >= t.Viewers {
		return blameViewers(t.sessions)
	}
	p, _ := mainPublication(info)
	return Judgment{Verdict: Good, Evidence: describeGood(t.Publishers[p.Session].Cause, t.sessions)}
}

// describeGood returns the evidence for a stream whose publisher's cause is no fault.
func describeGood(cause diagnosis.Cause, s sessions) string {
	switch {
	case cause == diagnosis.CauseSilent, cause == diagnosis.CauseNoVideo:
		return "No new picture arrives. That is normal for a still screen; otherwise check the encoder."
	case cause == diagnosis.CauseNoAudio:
		return "The picture arrives on time, but the sound has stopped. That is normal for silence; otherwise check the encoder."
	case s.NotDecoding > 0:
		return describeDecoding(s)
	case s.Viewers == 0:
		return "The stream arrives on time."
	}
	return "The stream arrives on time, and reaches its viewers."
}

// isFault reports whether a publisher's cause is one. A still screen has no frames, and without audio no packets.
// Some cameras send no audio during silence.
func isFault(cause diagnosis.Cause, p sfu.PublicationInfo) bool {
	if cause == diagnosis.CauseSilent {
		return trackOf(p, "audio") != nil
	}
	if cause == diagnosis.CauseNoVideo {
		return trackOf(p, "video") == nil
	}
	if cause == diagnosis.CauseNoAudio {
		return trackOf(p, "audio") == nil
	}
	return cause != "" && cause != diagnosis.CauseMuted && cause != diagnosis.CauseNodeOverloaded
}

func blamePublisher(verdict Verdict, id string, cause diagnosis.Cause) Judgment {
	advice, _ := cause.Advice() // empty for a cause of a newer node
	return Judgment{Verdict: verdict, Evidence: advice.Title, Remedy: advice.ForPublisher(), Cause: cause, Session: id}
}

// blameEncoder also says whether viewers see the loss of a poor link.
func blameEncoder(p sfu.PublicationInfo, protocol string, cause diagnosis.Cause) Judgment {
	j := blamePublisher(Encoder, p.Session, cause)
	if cause != diagnosis.CausePoorLink {
		return j
	}
	j.Repaired = p.Delivery == ""
	j.Evidence = "The encoder's link loses at least 5% of its packets, and the picture freezes or breaks up for all viewers."
	if j.Repaired {
		j.Evidence = "The encoder's link loses at least 5% of its packets. So far, they are sent again in time."
	}
	if protocol == "srt" {
		j.Remedy += " A higher SRT latency leaves more time to send lost packets again."
	}
	return j
}

func countViewers(n int) string {
	if n == 1 {
		return "1 viewer"
	}
	return fmt.Sprint(n, " viewers")
}

func describeDecoding(s sessions) string {
	return fmt.Sprintf("The stream arrives on time, but %d of %s cannot decode its video.", s.NotDecoding, countViewers(s.Viewers))
}

// blameDecoding never gives the verdict Encoder: the node does not decode, and one client may open many sessions.
func blameDecoding(s sessions) Judgment {
	j := Judgment{
		Verdict: Viewers, Cause: diagnosis.CauseDecodeFailed, Evidence: describeDecoding(s),
		Remedy: "Their players probably lack a decoder for this format. H264 Baseline plays almost everywhere.",
	}
	if 2*s.NotDecoding > s.Viewers {
		j.Remedy = "Play the room in another browser. If that fails too, the video is probably damaged or has 10 bits: restart the encoder with 8 bits, or use another encoder or codec."
	}
	return j
}

func blameViewers(s sessions) Judgment {
	j := Judgment{
		Verdict: Viewers, Evidence: fmt.Sprintf("The stream arrives on time, but packets are lost on the way to %d of %s.", s.Struggling, countViewers(s.Viewers)),
		Remedy: "Those viewers need a better connection. Transcoding gives them a smaller picture instead.",
	}
	if s.Struggling > 1 && 2*s.Struggling > s.Viewers {
		j.Evidence = fmt.Sprintf("The stream arrives on time, but %d of %d viewers lose packets at once. They share a slow network, or the node's own link is full.", s.Struggling, s.Viewers)
		j.Remedy = "Lower the encoder's bitrate, or turn on transcoding. If the viewers are on different networks, the node needs a faster link: compare its traffic with that link's capacity."
	}
	return j
}

// programFirst returns a room's publications, beginning with the one that viewers get by default.
func programFirst(info sfu.RoomInfo) []sfu.PublicationInfo {
	list := slices.Clone(info.Publications)
	if i := slices.IndexFunc(list, func(p sfu.PublicationInfo) bool { return p.Name == info.Program }); i > 0 {
		list[0], list[i] = list[i], list[0]
	}
	return list
}

// trackOf returns a publication's track of a kind, or nil.
func trackOf(p sfu.PublicationInfo, kind string) *sfu.TrackInfo {
	if i := slices.IndexFunc(p.Tracks, func(t sfu.TrackInfo) bool { return t.Kind == kind && len(t.Layers) > 0 }); i >= 0 {
		return &p.Tracks[i]
	}
	return nil
}
