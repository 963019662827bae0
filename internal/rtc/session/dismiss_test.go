package session_test

import (
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pion/logging"
	"github.com/pion/rtp"
	"github.com/pion/webrtc/v4"

	"github.com/sluicemedia/sluice/internal/rtc/diagnosis"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func TestDismissedViewerEndsAtItsNextCheck(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]time.Duration{"with time for a check": time.Hour, "at once": 0} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := view(t, newTable(t, nil), viewerOptions{})
			w.awaitMedia(w.awaitConnected(), "before")
			w.session.Dismiss(diagnosis.CauseDrained, limit)
			w.ended(diagnosis.CauseDrained)
			w.transport(webrtc.DTLSTransportStateClosed)
		})
	}
}

// dtlsLog notices a fatal alert, which pion's connection reports like close_notify.
type dtlsLog struct {
	logging.LeveledLogger

	sawFatalAlert atomic.Bool
}

func (l *dtlsLog) NewLogger(scope string) logging.LeveledLogger {
	l.LeveledLogger = logging.NewDefaultLoggerFactory().NewLogger(scope)
	return l
}

func (l *dtlsLog) Tracef(format string, args ...any) {
	if strings.Contains(fmt.Sprintf(format, args...), "<- Alert Fatal") {
		l.sawFatalAlert.Store(true)
	}
}

func TestOnlyDismissedViewerGetsAFatalAlert(t *testing.T) {
	t.Parallel()
	for _, isDismissed := range []bool{true, false} {
		r := openRaw(t, newTable(t, nil))
		r.join()
		r.report()
		if isDismissed {
			r.session.Dismiss(diagnosis.CauseDrained, 0)
		} else {
			r.session.Close(diagnosis.CauseDrained)
		}
		r.awaitCloseNotify()
		if got := r.dtlsLog.sawFatalAlert.Load(); got != isDismissed {
			t.Errorf("dismissed: %v, got a fatal alert: %v", isDismissed, got)
		}
	}
}

func TestDismissedPublisherIsClosed(t *testing.T) {
	t.Parallel()
	p := publish(t, newTable(t, nil), publisherOptions{}).awaitConnected()
	p.session.Dismiss(diagnosis.CauseDrained, time.Hour)
	p.ended(diagnosis.CauseDrained)
}

// asFFmpeg gives an offer the session name of ffmpeg, and RTX.
func asFFmpeg(sdp string) string {
	sdp = strings.Replace(sdp, "s=-", "s=FFmpegPublishSession", 1)
	if strings.Contains(sdp, " rtx/") {
		return sdp
	}
	video := regexp.MustCompile(`(?s)(m=video \d+ \S+ (\d+)[^\r]*)(\r\n.*?a=mid:[^\r]*\r\n)`)
	return video.ReplaceAllString(sdp, "$1 125${3}a=rtpmap:125 rtx/90000\r\na=fmtp:125 apt=$2\r\n")
}

func TestDismissedFFmpegIsReceivedUntilItLeaves(t *testing.T) {
	t.Parallel()
	p := publish(t, newTable(t, nil), publisherOptions{offer: asFFmpeg}).awaitConnected()
	in := p.track("video")
	p.session.Dismiss(diagnosis.CauseDrained, time.Hour)
	seq := p.send("video", "after")
	p.read(in, func(packet *rtp.Packet) bool { return packet.SequenceNumber >= seq })
	if err := p.pc.Close(); err != nil {
		t.Fatal(err)
	}
	p.ended(diagnosis.CauseDrained)
}

func TestDismissalHasALimit(t *testing.T) {
	t.Parallel()
	p := publish(t, newTable(t, nil), publisherOptions{offer: asFFmpeg}).awaitConnected()
	p.session.Dismiss(diagnosis.CauseDrained, time.Millisecond)
	testwait.Eventually(t, "the session has ended", func() bool { return p.session.Info().Cause == diagnosis.CauseDrained })
}
