package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// storageCmd holds the subcommands of `sluice storage`.
type storageCmd struct {
	apiClient `embed:""`

	Show  struct{} `cmd:"" default:"1" help:"Show the free space of each node, and the DVR video, recordings and orphans of each room (the default)."`
	Adopt struct{} `cmd:"" help:"Declare that no other installation uses the prefix of --dvr-store. The orphans in it then expire, and can be erased. Requires the admin grant on all rooms."`
}

// storageSummary is what GET /v1/storage has besides its list of rooms.
type storageSummary struct {
	Nodes []json.RawMessage `json:"nodes"`
	Store *struct {
		Foreign bool `json:"foreign"`
	} `json:"store"`
}

func (c *storageCmd) adopt(ctx context.Context, stdout io.Writer) error {
	if _, err := c.call(ctx, http.MethodPost, "/v1/storage/adopt", nil); err != nil {
		return err
	}
	return c.printStatus(stdout, "the prefix of --dvr-store now belongs to this installation")
}

func (c *storageCmd) show(ctx context.Context, stdout, stderr io.Writer) error {
	text, err := c.call(ctx, http.MethodGet, "/v1/storage?limit=1", nil)
	if err != nil {
		return err
	}
	var summary storageSummary
	if err := decodeResponse(text, &summary); err != nil {
		return err
	}
	rooms, err := c.fetchList(ctx, "/v1/storage", url.Values{}, pageFlags{})
	if err != nil {
		return err
	}
	if c.JSON {
		return errors.Join(json.NewEncoder(stdout).Encode(struct {
			*listPage
			storageSummary
		}{rooms, summary}), rooms.checkComplete())
	}
	if len(summary.Nodes) > 0 {
		if err := writeItems[nodeStorage](stdout, summary.Nodes); err != nil {
			return err
		}
		if _, err := io.WriteString(stdout, "\n"); err != nil {
			return err
		}
	}
	listErr := printList[roomStorage](rooms, false, stdout, stderr)
	_, err = io.WriteString(stderr, storageAdvice(summary, rooms))
	return errors.Join(listErr, err)
}

// storageAdvice returns the lines that say what to do about orphans.
func storageAdvice(summary storageSummary, rooms *listPage) (advice string) {
	for _, item := range rooms.Items {
		var room roomStorage
		if json.Unmarshal(item, &room) == nil && room.Orphans.Bytes > 0 {
			advice = "Orphans are hidden DVR video that no room explains. Bring them back with `sluice rooms dvr adopt ROOM`, or use `sluice rooms dvr erase-orphans ROOM`.\n"
		}
	}
	if summary.Store != nil && summary.Store.Foreign {
		advice += "The orphans in --dvr-store may belong to another installation. Give each its own prefix, or run `sluice storage adopt` if the other is gone.\n"
	}
	return advice
}

type nodeStorage struct {
	Node           string
	DVRBytes       int64  `json:"dvr_bytes"`
	DVRLimit       int64  `json:"dvr_limit_bytes"`
	DVRFree        *int64 `json:"dvr_free_bytes"`
	RecordingsFree *int64 `json:"recordings_free_bytes"`
}

func (nodeStorage) header() []string {
	return []string{"NODE", "DVR", "DVR-LIMIT", "FREE-IN-DVR-DIR", "FREE-IN-RECORD-DIR"}
}

func (n nodeStorage) cells() []string {
	free := func(bytes *int64) string {
		if bytes == nil {
			return "unknown"
		}
		return byteSize(*bytes)
	}
	return []string{n.Node, byteSize(n.DVRBytes), byteSize(n.DVRLimit), free(n.DVRFree), free(n.RecordingsFree)}
}

// storedAmount is some DVR video in the API.
type storedAmount struct {
	Bytes    int64
	From, To time.Time
}

type roomStorage struct {
	Room         string
	Exists       bool
	DVR, Orphans storedAmount
	Recordings   struct{ Count, Bytes int64 }
}

func (roomStorage) header() []string {
	return []string{"ROOM", "EXISTS", "DVR", "DVR-FROM", "RECORDINGS", "RECORDED", "ORPHANS"}
}

func (r roomStorage) cells() []string {
	from := ""
	if r.DVR.Bytes > 0 {
		from = timestamp(r.DVR.From)
	}
	return []string{
		r.Room, yesNo(r.Exists), byteSize(r.DVR.Bytes), from, strconv.FormatInt(r.Recordings.Count, 10), byteSize(r.Recordings.Bytes), byteSize(r.Orphans.Bytes),
	}
}

// byteSize returns a size such as 1.5GiB.
func byteSize(bytes int64) string {
	size, text := float64(bytes), strconv.FormatInt(bytes, 10)
	for _, unit := range []string{"KiB", "MiB", "GiB", "TiB"} {
		if size >= 1024 {
			size /= 1024
			text = fmt.Sprintf("%.1f%s", size, unit)
		}
	}
	return text
}

// changeOrphans adopts or erases the orphans of a room, and says how much that was. done is the verb.
func (c *roomsCmd) changeOrphans(ctx context.Context, method, path, done string, stdout io.Writer) error {
	text, err := c.call(ctx, method, path, nil)
	if err != nil {
		return err
	}
	var result struct {
		storedAmount
		Keep        int
		Unreachable []string
	}
	if err := decodeResponse(text, &result); err != nil {
		return err
	}
	if !c.JSON {
		text = fmt.Appendf(nil, "%s %s of DVR video from %s to %s\n", done, byteSize(result.Bytes), timestamp(result.From), timestamp(result.To))
		if result.Keep > 0 {
			text = fmt.Appendf(text, "It plays with the record grant. The room has dvr, and keeps %v.\n", time.Duration(result.Keep)*time.Second)
		}
	}
	if _, err := stdout.Write(text); err != nil || len(result.Unreachable) == 0 {
		return err
	}
	return fmt.Errorf("these nodes did not respond, and may hold more; repeat the command when they are back: %s", strings.Join(result.Unreachable, ", "))
}
