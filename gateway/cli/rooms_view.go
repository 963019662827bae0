package cli

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// roomView is a room of the API.
type roomView struct {
	Name, Conflict, Record, Program       string
	Live, Wait, Locked, Protected, Public bool
	Publications, Viewers, History        int
	MaxPublications                       int    `json:"max_publications"`
	MaxViewers                            int    `json:"max_viewers"`
	MemberProof                           string `json:"member_proof"`
	Transcode, Backup, Direct, Latency    string
	Title, Poster                         string
	Health                                string // "" from an older node
	Audience                              int    // 0 from an older node
	HLS, RTSP, E2EE, Listed               bool
	WaitingRoom                           bool   `json:"waiting_room"`
	ProgramAudio                          string `json:"program_audio"`
	OnAir                                 struct {
		Video, Audio string
		Backup       bool
	} `json:"on_air"`
	Mix *struct {
		Name, Layout string
		Sources      []string
		Height       int
	}
	DVR                       *dvrView
	ReconnectWindow           int `json:"reconnect_window"` // 0 from an older node
	Captions                  string
	Members, Guests, Warnings []string
	Created                   time.Time
	URLs                      map[string]string
}

// dvrView is the field dvr of a room.
type dvrView struct {
	Keep    int // seconds
	Viewers bool
}

func (roomView) header() []string {
	return []string{"ROOM", "LIVE", "PUBLICATIONS", "VIEWERS", "ACCESS", "RECORD", "CREATED", "HEALTH"}
}

func (r roomView) cells() []string {
	var access []string
	for name, set := range map[string]bool{"locked": r.Locked, "password": r.Protected, "public": r.Public} {
		if set {
			access = append(access, name)
		}
	}
	slices.Sort(access)
	return []string{r.Name, yesNo(r.Live), strconv.Itoa(r.Publications), strconv.Itoa(max(r.Viewers, r.Audience)), strings.Join(access, ","), r.Record, timestamp(r.Created), r.Health}
}

// fields lists the room's state, its settings by the names of their flags, and its URLs.
func (r roomView) fields() [][]string {
	dvr := cmp.Or(r.DVR, &dvrView{})
	rows := [][]string{
		{"name", r.Name},
		{"title", r.Title},
		{"poster", r.Poster},
		{"created", timestamp(r.Created)},
		{"live", yesNo(r.Live)},
		{"health", r.Health},
		{"on-air", r.onAirText()},
		{"publications", strconv.Itoa(r.Publications)},
		{"viewers", strconv.Itoa(r.Viewers)},
		{"audience", strconv.Itoa(max(r.Viewers, r.Audience))},
		{"password", yesNo(r.Protected)},
		{"public", yesNo(r.Public)},
		{"listed", yesNo(r.Listed)},
		{"locked", yesNo(r.Locked)},
		{"waiting-room", yesNo(r.WaitingRoom)},
		{"guests", strings.Join(r.Guests, ",")},
		{"members", strings.Join(r.Members, ",")},
		{"member-proof", r.MemberProof},
		{"wait", yesNo(r.Wait)},
		{"conflict", r.Conflict},
		{"program", r.Program},
		{"program-audio", r.ProgramAudio},
		{"backup", r.Backup},
		{"mix", r.mixText()},
		{"transcode", r.Transcode},
		{"hls", yesNo(r.HLS)},
		{"dvr", secondsText(dvr.Keep)},
		{"dvr-viewers", yesNo(dvr.Viewers)},
		{"reconnect-window", secondsText(r.ReconnectWindow)},
		{"captions", r.Captions},
		{"rtsp", yesNo(r.RTSP)},
		{"latency", r.Latency},
		{"direct", r.Direct},
		{"e2ee", yesNo(r.E2EE)},
		{"record", r.Record},
		{"max-publications", limitText(r.MaxPublications)},
		{"max-viewers", limitText(r.MaxViewers)},
		{"history", limitText(r.History)},
	}
	for setting, label := range map[string]string{"hls": "playlist", "dvr": "dvr-playlist", "rtsp": "rtsp-url"} {
		if url, ok := r.URLs[setting]; ok { // the setting has that name
			delete(r.URLs, setting)
			r.URLs[label] = url
		}
	}
	rows = append(rows, urlFields(r.URLs)...)
	for _, warning := range r.Warnings {
		rows = append(rows, []string{"warning", warning})
	}
	return rows
}

func (r roomView) onAirText() string {
	text := r.OnAir.Video
	if r.OnAir.Backup {
		text += " (backup)"
	}
	if r.OnAir.Audio != r.OnAir.Video {
		text += ", audio of " + r.OnAir.Audio
	}
	return text
}

func (r roomView) mixText() string {
	if r.Mix == nil {
		return ""
	}
	return fmt.Sprintf("%s: %s of %s, %dp", r.Mix.Name, r.Mix.Layout, cmp.Or(strings.Join(r.Mix.Sources, ","), "all"), r.Mix.Height)
}

// sessionView is a session of the API.
type sessionView struct {
	ID, Role, Publication, Identity, State, Transport, Cause string
	Claimed                                                  bool
	Since                                                    time.Time
	Stats                                                    struct {
		Bitrate int
		Loss    float64 // 0 to 1
		RTT     int     `json:"rtt_ms"`
	}
}

func (sessionView) header() []string {
	return []string{"ID", "ROLE", "PUBLICATION", "STATE", "TRANSPORT", "KBIT/S", "LOSS", "RTT", "SINCE", "CAUSE", "IDENTITY"}
}

func (s sessionView) cells() []string {
	if s.Claimed {
		s.Identity += " (unverified)"
	}
	rate := strconv.Itoa(s.Stats.Bitrate / 1000)
	if s.Role == "viewer" { // it is not measured
		rate = "-"
	}
	return []string{
		s.ID, s.Role, s.Publication, s.State, s.Transport, rate,
		fmt.Sprintf("%.1f%%", s.Stats.Loss*100), fmt.Sprintf("%dms", s.Stats.RTT), timestamp(s.Since), s.Cause, s.Identity,
	}
}

// inviteView is an invite of the API. Only a new one has Secret and URLs.
type inviteView struct {
	ID, Room, Name, Creator, Secret string
	Grants                          []string
	Expires                         time.Time
	URLs                            map[string]string
}

func (inviteView) header() []string { return []string{"ID", "GRANTS", "EXPIRES", "CREATOR", "NAME"} }

func (i inviteView) cells() []string {
	return []string{i.ID, strings.Join(i.Grants, ","), timestamp(i.Expires), i.Creator, i.Name}
}

func (i inviteView) fields() [][]string {
	urls := maps.Clone(i.URLs)
	if !slices.Contains(i.Grants, "publish") {
		delete(urls, "publish")
	}
	return append([][]string{
		{"id", i.ID},
		{"room", i.Room},
		{"name", i.Name},
		{"grants", strings.Join(i.Grants, ",")},
		{"expires", timestamp(i.Expires)},
		{"secret", i.Secret},
	}, urlFields(urls)...)
}

func urlFields(urls map[string]string) [][]string {
	var rows [][]string
	for _, name := range slices.Sorted(maps.Keys(urls)) {
		rows = append(rows, []string{name, urls[name]})
	}
	return rows
}

func yesNo(value bool) string {
	if value {
		return "yes"
	}
	return "no"
}

func limitText(n int) string {
	return cmp.Or(map[int]string{0: "default", -1: "none"}[n], strconv.Itoa(n))
}

// secondsText returns seconds in the largest unit that divides them, as a flag takes them, or "" for 0.
func secondsText(seconds int) string {
	const minute, hour, day = 60, 60 * 60, 24 * 60 * 60
	switch {
	case seconds == 0:
		return ""
	case seconds%day == 0:
		return fmt.Sprintf("%dd", seconds/day)
	case seconds%hour == 0:
		return fmt.Sprintf("%dh", seconds/hour)
	case seconds%minute == 0:
		return fmt.Sprintf("%dm", seconds/minute)
	}
	return fmt.Sprintf("%ds", seconds)
}

func timestamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }
