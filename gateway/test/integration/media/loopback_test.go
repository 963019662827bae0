package media_test

import (
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway"
	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

func TestLoopbackMediaMentionsFirefox(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, media string
		advertise   []string
		want        string // "" if Firefox must not be mentioned
	}{
		{"default", "127.0.0.1:0", nil, "needs --media 0.0.0.0:PORT, which opens the media port to the network"},
		{"host of --http", ":0", nil, "needs --media 0.0.0.0:PORT"},
		{"loopback advertised", "0.0.0.0:0", []string{"127.0.0.1"}, "needs an address in --advertise"},
		{"another address advertised", "0.0.0.0:0", []string{"127.0.0.1", "192.0.2.7"}, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			n := gatewaytest.Start(t, func(c *gateway.Config) { c.Media, c.Advertise = tc.media, tc.advertise })
			tc.want = strings.Replace(tc.want, "PORT", strconv.Itoa(int(n.MediaAddr().Port())), 1)
			var lines, page strings.Builder
			if err := n.Announce(&lines); err != nil {
				t.Fatal(err)
			}
			resp, err := n.Client.Get(n.URL() + "/problems/no-ice")
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if _, err := io.Copy(&page, resp.Body); err != nil {
				t.Fatal(err)
			}
			for _, text := range []string{lines.String(), page.String()} {
				if !strings.Contains(text, tc.want) || strings.Contains(text, "Firefox") != (tc.want != "") {
					t.Errorf("got\n%s\nwant advice for Firefox: %q", text, tc.want)
				}
			}
		})
	}
}
