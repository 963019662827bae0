package doctor

import (
	"context"
	"fmt"
	"net/url"
	"strings"
)

type storagePage struct {
	Items []struct {
		Room    string
		Orphans struct{ Bytes int64 }
	}
	Next  string
	Store struct{ Foreign bool }
}

func checkOrphans(_ context.Context, n *Node) []Result { return orphanWarnings(n.Orphans) }

func orphanWarnings(rooms []string) []Result {
	if len(rooms) == 0 {
		return nil
	}
	names := strings.Join(rooms[:min(len(rooms), maxRoomWarnings)], ", ")
	if len(rooms) > maxRoomWarnings {
		names += fmt.Sprintf(" and %d more", len(rooms)-maxRoomWarnings)
	}
	return []Result{warning("sluice storage shows it, and sluice rooms dvr adopt ROOM brings it back: docs/backup.md#video-after-a-restore",
		"orphaned DVR video is stored but hidden for these rooms: %s", names)}
}

// storageWarnings names the rooms with orphans. It returns nothing if the token may not list them.
func (v *remoteCheck) storageWarnings(ctx context.Context) (results []Result) {
	var rooms []string
	var page storagePage
	for range maxRoomPages {
		cursor := page.Next
		page = storagePage{}
		if err := v.getPage(ctx, v.storage, cursor, &page); err != nil {
			results = append(results, unjudged("run sluice storage", "the list of stored video cannot be read: %s", shortError(err)))
			break
		}
		for _, item := range page.Items {
			if item.Orphans.Bytes > 0 {
				rooms = append(rooms, url.PathEscape(item.Room))
			}
		}
		if page.Next == "" {
			break
		}
	}
	if page.Store.Foreign {
		results = append(results, warning("give each installation its own prefix, or run sluice storage adopt if the other is gone",
			"--dvr-store has video that another installation may have written"))
	}
	return append(orphanWarnings(rooms), results...)
}
