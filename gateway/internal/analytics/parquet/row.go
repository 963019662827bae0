package parquet

import (
	"time"

	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
)

// row is a schema.Event in a file. The zero value of an optional field is written as NULL.
// Numbers for which zero is also a measurement are pointers.
type row struct {
	Version int32     `parquet:"version"`
	ID      string    `parquet:"id,plain"`
	Time    time.Time `parquet:"time,timestamp(millisecond:utc)"`
	Type    string    `parquet:"type,dict"`
	Node    string    `parquet:"node,dict"`
	Region  string    `parquet:"region,optional,dict"`
	Room    string    `parquet:"room,optional,dict"`

	Session     string `parquet:"session,optional,dict"`
	Role        string `parquet:"role,optional,dict"`
	Protocol    string `parquet:"protocol,optional,dict"`
	Publication string `parquet:"publication,optional,dict"`
	Identity    string `parquet:"identity,optional,dict"`
	Client      string `parquet:"client,optional,dict"`
	Device      string `parquet:"device,optional,dict"`
	Country     string `parquet:"country,optional,dict"`
	Transport   string `parquet:"transport,optional,dict"`
	Moved       bool   `parquet:"moved"`

	Call      string `parquet:"call,optional,dict"`
	Recording string `parquet:"recording,optional,dict"`

	Before  string `parquet:"before,optional,dict"`
	After   string `parquet:"after,optional,dict"`
	Cause   string `parquet:"cause,optional,dict"`
	Dropped bool   `parquet:"dropped"`

	DurationMS *int64 `parquet:"duration_ms,optional"`
	Bytes      *int64 `parquet:"bytes,optional"`

	FirstFrameMS int64  `parquet:"first_frame_ms,optional"`
	PlayedMS     int64  `parquet:"played_ms,optional"`
	Freezes      *int64 `parquet:"freezes,optional"`
	FreezeMS     *int64 `parquet:"freeze_ms,optional"`
	Width        int32  `parquet:"width,optional"`
	Height       int32  `parquet:"height,optional"`
}

func newRow(e *schema.Event) row {
	hasUsage := e.Type == schema.SessionUsage || e.Type == schema.SessionSummary
	hasReport := e.PlayedMS > 0
	return row{
		Version: e.Version, ID: e.ID, Time: e.Time, Type: string(e.Type), Node: e.Node, Region: e.Region, Room: e.Room,
		Session: e.Session, Role: e.Role, Protocol: e.Protocol, Publication: e.Publication, Identity: e.Identity,
		Client: e.Client, Device: e.Device, Country: e.Country, Transport: e.Transport, Moved: e.Moved,
		Call: e.Call, Recording: e.Recording,
		Before: e.Before, After: e.After, Cause: e.Cause, Dropped: e.Dropped,
		DurationMS: nullable(e.DurationMS, hasUsage),
		// The node counts only the bytes of WebRTC sessions. Other players need not report theirs.
		Bytes:        nullable(e.Bytes, hasUsage && e.Protocol != schema.HLS && e.Protocol != schema.Direct),
		FirstFrameMS: e.FirstFrameMS, PlayedMS: e.PlayedMS,
		Freezes: nullable(e.Freezes, hasReport), FreezeMS: nullable(e.FreezeMS, hasReport),
		Width: e.Width, Height: e.Height,
	}
}

// nullable returns nil for a zero that was not measured.
func nullable(n int64, measured bool) *int64 {
	if n == 0 && !measured {
		return nil
	}
	return &n
}
