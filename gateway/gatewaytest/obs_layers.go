package gatewaytest

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pion/interceptor"
	"github.com/pion/interceptor/pkg/nack"
)

// layeredTemplate returns the offer template for the given number of layers. With
// simulcast, RIDs replace the video's SSRC lines.
func layeredTemplate(layers int) string {
	if layers == 0 {
		return obsTemplate
	}
	var rids, lines strings.Builder
	for i := range layers {
		fmt.Fprintf(&lines, "a=rid:%d send\n", i)
		fmt.Fprintf(&rids, ";%d", i)
	}
	fmt.Fprintf(&lines, "a=simulcast:send %s\n", rids.String()[1:])
	const msid = "a=msid:CNAME CNAME-video\n"
	return strings.NewReplacer(
		"a=ssrc:VIDEO cname:CNAME\n", "", "a=ssrc:VIDEO msid:CNAME CNAME-video\n", "", msid, msid+lines.String(),
	).Replace(obsTemplate)
}

// checkLayers checks that all layers were accepted, as OBS does: it counts the
// semicolons in the answer's first simulcast line, which must end in CRLF.
func checkLayers(answer string, layers int) error {
	if layers == 0 {
		return nil
	}
	_, line, ok := strings.Cut(answer, "a=simulcast")
	line, _, ended := strings.Cut(line, "\r\n")
	if got := strings.Count(line, ";") + 1; !ok || !ended || got != layers {
		return fmt.Errorf("obs: the answer has simulcast%q, want %d layers", line, layers)
	}
	return nil
}

// selectiveNACKFactory creates a NACK responder for only some SSRCs, because OBS
// retransmits only the largest layer of a simulcast.
type selectiveNACKFactory struct {
	*nack.ResponderInterceptorFactory
	ssrc [2]uint32
}

// NewInterceptor implements interceptor.Factory.
func (f selectiveNACKFactory) NewInterceptor(id string) (interceptor.Interceptor, error) {
	responder, err := f.ResponderInterceptorFactory.NewInterceptor(id)
	if err != nil {
		return nil, fmt.Errorf("obs: %w", err)
	}
	return selectiveNACK{responder, f.ssrc}, nil
}

type selectiveNACK struct {
	interceptor.Interceptor
	ssrc [2]uint32
}

// BindLocalStream bypasses the responder for all other streams.
func (i selectiveNACK) BindLocalStream(info *interceptor.StreamInfo, w interceptor.RTPWriter) interceptor.RTPWriter {
	if !slices.Contains(i.ssrc[:], info.SSRC) {
		return w
	}
	withNACK := *info // OBS retransmits audio too, although its offer does not say so
	withNACK.RTCPFeedback = []interceptor.RTCPFeedback{{Type: "nack"}}
	return i.Interceptor.BindLocalStream(&withNACK, w)
}
