package doctor

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
)

const (
	roomsPerPage    = 100
	maxRoomPages    = 100
	maxRoomPageSize = 16 << 20 // bytes
	maxRoomWarnings = 20
)

type roomPage struct {
	Items []struct {
		Name     string
		Warnings []string
	}
	Next string
}

// roomWarnings returns the warnings that the server gives for its rooms, and
// nothing if the token may not list rooms or the server has no such list.
func (v *remoteCheck) roomWarnings(ctx context.Context) []Result {
	const listAll = "GET /v1/rooms shows the warnings of all rooms"
	var results []Result
	cursor := ""
	for range maxRoomPages {
		var page roomPage
		if err := v.getPage(ctx, v.rooms, cursor, &page); err != nil {
			return append(results, unjudged(listAll, "the list of rooms cannot be read: %s", shortError(err)))
		}
		for _, room := range page.Items {
			for _, text := range room.Warnings {
				if len(results) == maxRoomWarnings {
					return append(results, warning(listAll, "there are more than %d warnings", maxRoomWarnings))
				}
				results = append(results, warning("change the room or its sources at /admin?room="+url.QueryEscape(room.Name)+", or with sluice rooms", "%s", text).withTarget(room.Name))
			}
		}
		cursor = page.Next
		if cursor == "" {
			return results
		}
	}
	return append(results, unjudged(listAll, "only the first %d rooms were checked", maxRoomPages*roomsPerPage))
}

// getPage decodes a page of a list. It leaves page empty if the server refuses the first request.
func (v *remoteCheck) getPage(ctx context.Context, list, cursor string, page any) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("%s?limit=%d&cursor=%s", list, roomsPerPage, url.QueryEscape(cursor)), nil)
	if err != nil {
		return err
	}
	if v.target.Token != "" {
		r.Header.Set("Authorization", "Bearer "+v.target.Token)
	}
	resp, err := v.client.Do(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	switch {
	case resp.StatusCode == http.StatusOK:
		err = json.NewDecoder(io.LimitReader(resp.Body, maxRoomPageSize)).Decode(page)
	case resp.StatusCode/100 != 4 || cursor != "":
		err = fmt.Errorf("status %d", resp.StatusCode)
	}
	return err
}
