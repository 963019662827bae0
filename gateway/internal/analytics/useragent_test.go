package analytics

import (
	"strings"
	"testing"
)

func TestClassify(t *testing.T) {
	const webKit = " AppleWebKit/537.36 (KHTML, like Gecko) "
	for _, c := range [][2]string{
		{"chrome desktop", chromeAgent},
		{"chrome desktop", "Mozilla/5.0 (X11; CrOS x86_64 14541.0.0)" + webKit + "HeadlessChrome/140.0.0.0 Safari/537.36"},
		{"chrome phone", "Mozilla/5.0 (Linux; Android 10; K)" + webKit + "Chrome/140.0.0.0 Mobile Safari/537.36"},
		{"chrome tablet", "Mozilla/5.0 (Linux; Android 10; K)" + webKit + "Chrome/140.0.0.0 Safari/537.36"},
		{"chrome tablet", "Mozilla/5.0 (iPad; CPU OS 18_0 like Mac OS X)" + webKit + "CriOS/140.0 Mobile/15E148 Safari/604.1"},
		{"chrome tv", "Mozilla/5.0 (Web0S; Linux/SmartTV)" + webKit + "Chrome/108.0 Safari/537.36"},
		{"edge desktop", "Mozilla/5.0 (Windows NT 10.0; Win64; x64)" + webKit + "Chrome/140.0.0.0 Safari/537.36 Edg/140.0.0.0"},
		{"opera desktop", "Mozilla/5.0 (Windows NT 10.0)" + webKit + "Chrome/140.0.0.0 Safari/537.36 OPR/120.0"},
		{"samsung phone", "Mozilla/5.0 (Linux; Android 14)" + webKit + "SamsungBrowser/26.0 Chrome/122.0 Mobile Safari/537.36"},
		{"firefox desktop", "Mozilla/5.0 (Macintosh; Intel Mac OS X 10.15; rv:140.0) Gecko/20100101 Firefox/140.0"},
		{"safari phone", "Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X)" + webKit + "Version/18.0 Mobile/15E148 Safari/604.1"},
		{"obs desktop", "Mozilla/5.0 (OBS-Studio/32.2.2; Linux x86_64; en-US)"},
		{"ffmpeg ", "Lavf/62.3.100"},
		{"gstreamer ", "GStreamer souphttpsrc 1.26.0 libsoup/3.6.5"},
		{"vlc ", "VLC/3.0.21 LibVLC/3.0.21"},
		{"go ", "Go-http-client/2.0"},
		{"other ", ""},
		{"other ", "=cmd|\xff\x00"},
		{"other ", strings.Repeat("x", maxUserAgent) + "Lavf"},
	} {
		if client, device := classify(c[1]); client+" "+device != c[0] {
			t.Errorf("%q: got %q and %q, want %q", c[1], client, device, c[0])
		}
	}
}
