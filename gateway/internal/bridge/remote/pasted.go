package remote

import "strings"

// normalize removes from new settings what pasting adds.
func (r *record) normalize() {
	r.URL = strings.TrimSpace(r.URL)
	r.Fingerprint = strings.ToLower(strings.ReplaceAll(strings.TrimSpace(r.Fingerprint), ":", ""))
	r.Secret = strings.Trim(r.Secret, "\t\r\n")
	// Unlike a key or a token, a password may end in a space.
	if url := strings.ToLower(r.URL); strings.HasPrefix(url, "rtmp") || strings.HasPrefix(url, "http") {
		r.Secret = strings.TrimSpace(r.Secret)
	}
}

// warning names a likely mistake in the settings, or is empty. Some servers accept each of them.
func (e Endpoint) warning(k Kind) string {
	u, _, err := e.parse(k)
	if err != nil {
		return ""
	}
	switch isRTMP := strings.HasPrefix(u.Scheme, "rtmp"); {
	case e.Secret != strings.TrimSpace(e.Secret):
		return "The secret begins or ends with a space."
	case isRTMP && strings.HasPrefix(e.Secret, "/"):
		return "The stream key begins with a slash."
	case isRTMP && e.Secret == "" && !strings.ContainsAny(strings.Trim(u.RequestURI(), "/"), "/?"):
		return "There is no stream key. Send it as secret."
	case strings.HasPrefix(u.Scheme, "rtsp") && e.Secret != "" && u.User.Username() == "":
		return "There is a password but no user. Name the user in the URL, as in rtsp://admin@HOST."
	case u.Scheme == "srt" && u.User != nil:
		return "SRT does not use the user and password in the URL."
	}
	return ""
}
