package analytics

import "strings"

const (
	otherClient  = "other"
	maxUserAgent = 512 // bytes that are examined
)

// class is a value of a closed list, and the lower-case texts of a User-Agent that select it.
type class struct {
	name  string
	texts []string
}

// clientClasses returns the classes of clients. The first match counts, because browsers also name
// those that they derive from.
func clientClasses() []class {
	return []class{
		{"obs", []string{"obs-studio", "libobs", " obs/"}},
		{"ffmpeg", []string{"lavf", "ffmpeg"}},
		{"gstreamer", []string{"gstreamer", "gst-", "whipsink", "whipclientsink", "whepsrc"}},
		{"vlc", []string{"vlc/"}},
		{"go", []string{"go-http-client"}},
		{"edge", []string{"edg/", "edga/", "edgios/", "edge/"}},
		{"opera", []string{"opr/", "opt/", "opera"}},
		{"samsung", []string{"samsungbrowser/"}},
		{"firefox", []string{"firefox/", "fxios/"}},
		{"chrome", []string{"chrome/", "crios/", "chromium/"}},
		{"safari", []string{"safari/", "applecoremedia/", "iphone", "ipad"}},
	}
}

// deviceClasses is like clientClasses.
func deviceClasses() []class {
	return []class{
		{"tv", []string{"smart-tv", "smarttv", "googletv", "android tv", "apple tv", "appletv", "web0s", "crkey", "bravia", "; aft", "roku"}},
		{"tablet", []string{"ipad", "tablet"}},
		{"phone", []string{"iphone", "mobile"}},
		{"tablet", []string{"android"}},
		{"desktop", []string{"windows", "macintosh", "mac os", "linux", "x11"}},
	}
}

// classify returns the client and the device that a User-Agent names. The device may be "".
func classify(userAgent string) (client, device string) {
	text := strings.ToLower(userAgent[:min(len(userAgent), maxUserAgent)])
	return match(clientClasses(), text, otherClient), match(deviceClasses(), text, "")
}

func match(classes []class, userAgent, fallback string) string {
	for _, c := range classes {
		for _, text := range c.texts {
			if strings.Contains(userAgent, text) {
				return c.name
			}
		}
	}
	return fallback
}

// isBrowser reports whether a client that classify has returned may run a page.
func isBrowser(client string) bool {
	switch client {
	case "chrome", "edge", "firefox", "opera", "safari", "samsung":
		return true
	}
	return false
}
