package cli

import (
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func TestRoomRemotes(t *testing.T) {
	t.Parallel()
	rooms := roomsOf(t, gatewaytest.Start(t, func(c *gateway.Config) { c.DialAllow = []string{"127.0.0.1/32"} }).URL())
	rooms("create demo").expect(t, 0)
	rooms("sources set demo cam rtsp://127.0.0.1/a --on-demand").expect(t, 0, "rtsp://127.0.0.1:554", "idle")
	rooms("sources ls demo").expect(t, 0, "cam", "on-demand")
	const set = "destinations set demo out srt://127.0.0.1:9000 --disabled --publication cam --secret-file"
	rooms(set, keyFile(t, "\n")).expect(t, statusNotRun, "--secret-file")
	rooms(set, keyFile(t, "short\n")).expect(t, 1, "passphrase")
	rooms(set, keyFile(t, "a long passphrase\r\n")).expect(t, 0)
	rooms("destinations show demo out").expect(t, 0, "cam", "disabled")
	rooms("destinations update demo out --enabled").expect(t, 0, "cam", "always")
	rooms("destinations update demo out srt://127.0.0.1:9001").expect(t, 1, "secret is needed again")
	fingerprint := strings.Repeat("ab", 32)
	rooms("sources update demo cam rtsps://127.0.0.1/a --fingerprint", fingerprint).expect(t, 0, "on-demand", fingerprint)
	rooms("sources update demo cam --secret-file", keyFile(t, "password")).expect(t, 0, "no user", fingerprint)
	rooms("destinations rm demo out").expect(t, 0, "destination out was deleted")
	rooms("sources delete demo cam").expect(t, 0, "source cam was deleted")
}
