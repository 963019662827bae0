package room

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/noderpc"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/audience"
	"github.com/sluicemedia/sluice/internal/base/chanlock"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

const (
	maxPoster = 1024 // bytes

	// listingLife is how long a result of Listed is reused, so that anonymous callers
	// cannot multiply the calls between nodes.
	listingLife = time.Second
)

// Listing is what viewers may know about a room.
type Listing struct {
	Name     string `json:"name"`
	Title    string `json:"title"`
	Poster   string `json:"poster"`
	Live     bool   `json:"live"`
	Audience int    `json:"audience"`
}

// ListingOf combines a room's settings with its state in the SFU.
func ListingOf(r cluster.Room, info sfu.RoomInfo) Listing {
	return Listing{Name: r.Name, Title: r.Title, Poster: r.Poster, Live: info.Live && !info.IsOffAir(), Audience: audience.Of(info)}
}

// Directory lists the rooms that are both listed and public. It is safe for concurrent use.
type Directory struct {
	Rooms    *Service
	IsPublic func(cluster.Room) bool

	cached atomic.Pointer[[]Listing] // sorted by name; nil until the first load ends

	mu      chanlock.Mutex // guards expires; held while other nodes are asked
	expires time.Time
}

// Listed returns the first n rooms whose names sort after the given one, as they were up to
// listingLife ago. While one caller refreshes the list, the others get the previous one,
// which may be of any age. A room that has become private is left out at once.
func (d *Directory) Listed(ctx context.Context, after string, n int) (page []Listing) {
	d.refresh(ctx)
	list := *d.cached.Load()
	i, found := slices.BinarySearchFunc(list, Listing{Name: after}, compareListings)
	if found {
		i++
	}
	for ; i < len(list) && len(page) < n; i++ {
		if r, _ := d.Rooms.node.Registry.Room(list[i].Name); r.Listed && d.IsPublic(r) {
			page = append(page, list[i])
		}
	}
	return page
}

func compareListings(a, b Listing) int { return cmp.Compare(a.Name, b.Name) }

// refresh replaces an expired list. It waits for another caller only if there is no list yet.
func (d *Directory) refresh(ctx context.Context) {
	if d.cached.Load() == nil {
		d.mu.Lock()
	} else if !d.mu.TryLock() {
		return
	}
	defer d.mu.Unlock()
	if !time.Now().Before(d.expires) {
		d.cached.Store(new(d.load(context.WithoutCancel(ctx)))) // other callers share the result
		d.expires = time.Now().Add(listingLife)
	}
}

func (d *Directory) load(ctx context.Context) (list []Listing) {
	names := d.Rooms.reconciler.listedNames()
	if len(names) == 0 {
		return nil
	}
	infos, _ := d.Rooms.list(ctx, noderpc.Span{}, url.Values{"listed": {"true"}}, func(name string) bool { return names[name] }) // an unreachable room is off air
	for _, info := range infos {
		if r := d.Rooms.SettingsOf(info.RoomInfo); d.IsPublic(r) {
			list = append(list, ListingOf(r, info.RoomInfo))
		}
	}
	slices.SortFunc(list, compareListings)
	return list
}

// checkPoster checks only the form of the URL. Browsers fetch it; the node never does.
func checkPoster(poster string) error {
	u, err := url.Parse(poster)
	if poster != "" && (err != nil || len(poster) > maxPoster || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" || u.User != nil) {
		return problem.InvalidField("poster must be the http or https URL of an image, with at most %d bytes and no user name.", maxPoster)
	}
	return nil
}
