package finisher

import "slices"

// The continuous tracks of a publisher are in sync by their timestamps. Their delays still change by
// seconds if the frame rate falls, because an encoder holds and reorders a fixed number of pictures.

// keepSharedSteps reduces the steps of continuous segments to those that are permanent and that both
// tracks have made, as when the whole encoder stands still.
func keepSharedSteps(audio, video []*segment, steps map[*segment][]step) {
	for s, found := range steps {
		if s.Continuous {
			steps[s] = s.permanentSteps(found)
		}
	}
	for _, a := range audio {
		for _, v := range video {
			if a.Continuous && v.Continuous && a.head == v.head {
				steps[a], steps[v] = pairSteps(a, v, steps[a], steps[v])
			}
		}
	}
}

// permanentSteps returns the steps that stand alone, and are neither a delay that is recovered nor that recovery.
func (s *segment) permanentSteps(steps []step) (kept []step) {
	for i, st := range steps {
		from, to := 0, len(s.samples)
		if i > 0 {
			from = steps[i-1].sample
		}
		if i+1 < len(steps) {
			to = steps[i+1].sample
		}
		if s.lasts(st, from, to) && (st.size > 0 && s.lasts(st, from, len(s.samples)) || st.size < 0 && s.lasts(st, 0, to)) {
			kept = append(kept, st)
		}
	}
	return kept
}

// pairSteps drops the steps that only one of two segments has made while both arrived, and makes the others equal.
func pairSteps(audio, video *segment, ofAudio, ofVideo []step) (keptAudio, keptVideo []step) {
	paired := make(map[int]bool) // by the sample of audio
	for _, v := range ofVideo {
		i := slices.IndexFunc(ofAudio, func(a step) bool {
			return !paired[a.sample] && (a.at-v.at).Abs() <= stepWindow && (a.size-v.size).Abs() < minUnreportedStep
		})
		if i >= 0 {
			v.size, v.verdict, paired[ofAudio[i].sample] = ofAudio[i].size, ofAudio[i].verdict, true
		}
		if i >= 0 || !audio.spans(v) {
			keptVideo = append(keptVideo, v)
		}
	}
	return slices.DeleteFunc(ofAudio, func(a step) bool { return !paired[a.sample] && video.spans(a) }), keptVideo
}

// spans reports whether samples have arrived before and after a step.
func (s *segment) spans(st step) bool {
	return s.arrivals[0] <= st.at && st.at <= s.arrivals[len(s.arrivals)-1]
}
