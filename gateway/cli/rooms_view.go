package cli

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/api/control"
)

// roomView is a room of the API.
type roomView struct {
	control.RoomView
	URLs map[string]string `json:"urls"`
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
	return []string{r.Name, yesNo(r.Live), strconv.Itoa(r.Publications), strconv.Itoa(r.Audience), strings.Join(access, ","), r.Record, timestamp(time.Time(r.Created)), valueText(r.Health)}
}

// fields lists the room's state, its settings by the names of their flags, and its URLs.
func (r roomView) fields() [][]string {
	var rows [][]string
	view := reflect.ValueOf(r.RoomView)
	for _, field := range reflect.VisibleFields(view.Type()) {
		if !field.Anonymous {
			rows = append(rows, r.rowsOf(strings.ReplaceAll(field.Tag.Get("json"), "_", "-"), view.FieldByIndex(field.Index).Interface())...)
		}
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

// rowsOf returns the rows of one field. Most have one, with the field's name and plain value.
func (r roomView) rowsOf(name string, value any) [][]string {
	switch name {
	case "urls", "warnings": // they follow the others
		return nil
	case "protected":
		name = "password"
	case "created":
		value = timestamp(time.Time(r.Created))
	case "on-air":
		value = r.onAirText()
	case "mix":
		value = r.mixText()
	case "dvr":
		if r.DVR == nil {
			return [][]string{{"dvr", ""}, {"dvr-viewers", yesNo(false)}}
		}
		return [][]string{{"dvr", secondsText(r.DVR.Keep)}, {"dvr-viewers", yesNo(r.DVR.Viewers)}}
	case "reconnect-window":
		value = secondsText(r.ReconnectWindow)
	case "max-publications", "max-viewers", "history":
		limit, _ := value.(int)
		value = limitText(limit)
	}
	return [][]string{{name, valueText(value)}}
}

// valueText returns a value of the API as a flag takes it, or "" for null.
func valueText(value any) string {
	switch v := reflect.Indirect(reflect.ValueOf(value)); {
	case !v.IsValid():
		return ""
	case v.Kind() == reflect.Bool:
		return yesNo(v.Bool())
	case v.Kind() == reflect.Slice:
		items := make([]string, v.Len())
		for i := range items {
			items[i] = valueText(v.Index(i).Interface())
		}
		return strings.Join(items, ",")
	default:
		return fmt.Sprint(v)
	}
}

func (r roomView) onAirText() string {
	video := valueText(r.OnAir.Video)
	text := video
	if r.OnAir.Backup {
		text += " (backup)"
	}
	if audio := valueText(r.OnAir.Audio); audio != video {
		text += ", audio of " + audio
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
