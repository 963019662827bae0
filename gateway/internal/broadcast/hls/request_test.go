package hls

import (
	"errors"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
)

func TestParseRequest(t *testing.T) {
	for _, c := range []struct {
		file, query, problem string
		msn, part            int
	}{
		{"v0.m3u8", "", "", -1, -1},
		{"v0.m3u8", "_HLS_msn=1798258995", "", 1798258995, -1},
		{"v0.m3u8", "_HLS_msn=7&_HLS_part=0&_HLS_skip=YES", "", 7, 0},
		{"v0-1-mac.m4s", "_HLS_part=x", "", -1, -1},
		{file: "v0.m3u8", query: "_HLS_part=1", problem: "query-malformed"},
		{file: "v0.m3u8", query: "_HLS_msn=", problem: "query-malformed"},
		{file: "v0.m3u8", query: "_HLS_msn=-1", problem: "query-malformed"},
		{file: "v0.m3u8", query: "_HLS_msn=99999999999999999999", problem: "query-malformed"},
		{file: "v0.m3u8", query: "_HLS_msn=1&_HLS_msn=2", problem: "query-malformed"},
		{file: "v0.m3u8", query: "_HLS_msn=1&_HLS_part=256", problem: "query-malformed"},
		{"v0.m3u8", "key=a_hls_msn&x=%zz;y&_HLS_part=2&_HLS_msn=7", "", 7, 2},
		{file: "v0.m3u8", query: "_hls_msn=7&_hls_part=0", problem: "query-malformed"},
		{file: "v0.m3u8", query: "_HLS_msn=7&_hls_part=3&_HLS_part=0", problem: "query-malformed"},
		{file: "v0.m3u8", query: "%5FHLS_msn=7", problem: "query-malformed"},
		{file: "v0.m3u8", query: "_HLS_msn=%37", problem: "query-malformed"},
		{file: "v0.m3u8", query: "_HLS_msn=7;", problem: "query-malformed"},
		{file: "v0.m3u8", query: "x;_HLS_msn=7", problem: "query-malformed"},
		{file: "v0.m3u8", query: "x#&_HLS_msn=7", problem: "query-malformed"},
		{file: "..", problem: "not-found"},
		{file: "a\r\n.m3u8", problem: "not-found"},
		{file: strings.Repeat("a", maxName+1), problem: "not-found"},
	} {
		r, err := ParseRequest(cluster.Room{Name: "demo"}, false, "g", c.file, c.query)
		if refusal, refused := errors.AsType[*problem.Error](err); refused && refusal.Type != c.problem ||
			!refused && (c.problem != "" || r.msn != c.msn || r.part != c.part) {
			t.Errorf("got %+v, %v, want %+v", r, err, c)
		}
	}
}

// FuzzParseRequest checks that accepted names are safe in a URL as they are.
func FuzzParseRequest(f *testing.F) {
	f.Add("0123abcd", "v0.m3u8", "_HLS_msn=7&_HLS_part=2")
	f.Add("..", "v0-p1-x.m4s", "_HLS_part=2")
	f.Fuzz(func(t *testing.T, generation, file, query string) {
		r, err := ParseRequest(cluster.Room{Name: "demo"}, false, generation, file, query)
		if err == nil && (url.QueryEscape(generation+file) != generation+file || r.part > maxPart || r.part >= 0 && r.msn < 0) {
			t.Errorf("accepted %+v", r)
		}
	})
}

func TestRegionHead(t *testing.T) {
	members := []cluster.Member{
		{Node: "a", Region: "eu", State: cluster.Up},
		{Node: "b", Region: "eu", State: cluster.Up},
		{Node: "c", Region: "eu", State: cluster.Up},
		{Node: "d", Region: "eu", State: cluster.Draining},
		{Node: "e", Region: "us", State: cluster.Up},
	}
	rooms := map[string]int{}
	for n := range 300 {
		room := "room-" + strconv.Itoa(n)
		head := regionHead(members, "eu", room)
		rooms[head]++
		if without := regionHead(members[1:], "eu", room); head != "a" && without != head {
			t.Errorf("%s moves from %s to %s when another node leaves", room, head, without)
		}
	}
	if len(rooms) != 3 || min(rooms["a"], rooms["b"], rooms["c"]) < 70 {
		t.Errorf("got %v, want about 100 rooms on each of a, b and c", rooms)
	}
	if got := regionHead(members, "asia", "demo"); got != "" {
		t.Errorf("got %q for a region without nodes, want none", got)
	}
}
