package rtmp

import (
	"net/url"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

// parsePath interprets the application of the connect command and the stream name of the publish
// command. OBS sends its two settings in them, and ffmpeg splits its URL at a slash.
func parsePath(app, name string) (room, publication, key string) {
	app, name = strings.Trim(strings.TrimSpace(app), "/"), strings.TrimSpace(name)
	path, key, found := cutToken(strings.TrimSuffix(app+"/"+name, "/"))
	if !found {
		path, _, _ = strings.Cut(app, "?")
		key, _, _ = strings.Cut(name, "?")
		if path == "" { // the stream name is the whole path
			path, key = cutLast(strings.TrimPrefix(key, "/"))
		}
	}
	if unescaped, err := url.PathUnescape(key); err == nil { // keeps the plus signs of base64
		key = unescaped
	}
	room, publication, _ = strings.Cut(strings.Trim(path, "/"), "/")
	for _, part := range []string{app, name} {
		_, query, _ := strings.Cut(part, "?")
		publication = bridge.WithPublicationParam(publication, query)
	}
	return room, publication, key
}

// cutToken removes the query from a path and returns its token parameter.
func cutToken(s string) (path, token string, found bool) {
	path, query, _ := strings.Cut(s, "?")
	for parameter := range strings.SplitSeq(query, "&") {
		if token, ok := strings.CutPrefix(parameter, "token="); ok {
			return path, token, true
		}
	}
	return path, "", false
}

// cutLast separates the last of several elements from a path.
func cutLast(path string) (before, last string) {
	before, last, _ = strings.CutLast(path, "/")
	return before, last
}

// remotePath returns the application and the stream name for a server. Without a secret, the name
// is the last of several elements of the URL.
func remotePath(to bridge.Remote) (app, name string) {
	path, query := strings.TrimPrefix(to.URL.EscapedPath(), "/"), ""
	if to.URL.RawQuery != "" {
		query = "?" + to.URL.RawQuery
	}
	switch {
	case to.Secret != "": // it may have been pasted into the URL too
		return strings.TrimSuffix(strings.TrimSuffix(path, "/")+query, "/"+to.Secret), to.Secret
	case strings.Contains(path, "/"):
		app, name = cutLast(path)
		return app, name + query
	default: // as in live2?backup=1/KEY
		return cutLast(path + query)
	}
}
