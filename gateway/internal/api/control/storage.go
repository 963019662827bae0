package control

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/broadcast/dvr"
	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/gateway/internal/room/record"
)

// Storage serves /v1/storage.
type Storage struct {
	registry   *cluster.Node
	dvr        *dvr.Service
	recordings *record.Service

	begun  atomic.Uint64 // the number of the last report that has begun
	turn   chan struct{} // capacity 1; is held while a report is made, and guards latest
	latest *storageReport
}

// storageReport is shared by concurrent requests, and must not be modified.
type storageReport struct {
	number      uint64
	rooms       []*roomStorageView
	nodes       []nodeStorageView
	store       *storeView
	unreachable []string
}

type storageView struct {
	Items       []*roomStorageView `json:"items"`
	Next        *string            `json:"next"`
	Nodes       []nodeStorageView  `json:"nodes"`
	Store       *storeView         `json:"store"`
	Unreachable []string           `json:"unreachable"`
}

type roomStorageView struct {
	Room       string           `json:"room"`
	Title      string           `json:"title"`
	Exists     bool             `json:"exists"`
	DVR        amountView       `json:"dvr"`
	Recordings record.RoomUsage `json:"recordings"`
	Orphans    amountView       `json:"orphans"`
}

type amountView struct {
	Bytes int64       `json:"bytes"`
	From  *httpx.Time `json:"from"`
	To    *httpx.Time `json:"to"`
}

func viewAmount(a dvr.Amount) amountView {
	return amountView{a.Bytes, httpx.TimeOrNil(a.From), httpx.TimeOrNil(a.To)}
}

type nodeStorageView struct {
	Node           string `json:"node"`
	DVRBytes       int64  `json:"dvr_bytes"`
	DVRLimit       int64  `json:"dvr_limit_bytes"`
	DVRFree        *int64 `json:"dvr_free_bytes"`
	DVRDisk        *int64 `json:"dvr_disk_bytes"`
	RecordingsFree *int64 `json:"recordings_free_bytes"`
}

type storeView struct {
	Foreign bool `json:"foreign"`
}

// NewStorage returns the handlers of /v1/storage.
func NewStorage(registry *cluster.Node, video *dvr.Service, recordings *record.Service) *Storage {
	return &Storage{registry: registry, dvr: video, recordings: recordings, turn: make(chan struct{}, 1), latest: &storageReport{}}
}

// Routes returns the routes of the storage as a whole.
func (h *Storage) Routes() []api.Route {
	return []api.Route{
		{Method: "GET", Path: "/v1/storage", Auth: api.InSomeRoom(auth.Admin), Handler: h.get},
		{Method: "POST", Path: "/v1/storage/adopt", Auth: api.Operator, Handler: h.adopt},
	}
}

// get lists the rooms that the caller administers. Only the operator sees the nodes and the store.
func (h *Storage) get(w http.ResponseWriter, r *api.Request) error {
	if _, err := parseSpan(r); err != nil {
		return err
	}
	report, err := h.report(r.Context())
	if err != nil {
		return err
	}
	var rooms []*roomStorageView
	for _, v := range report.rooms {
		if r.Caller.Allows(v.Room, auth.Admin) {
			rooms = append(rooms, v)
		}
	}
	view := storageView{Nodes: []nodeStorageView{}, Unreachable: append([]string{}, report.unreachable...)}
	if r.Caller.AllowsEverywhere(auth.Admin) {
		view.Nodes, view.Store = append(view.Nodes, report.nodes...), report.store
	}
	return httpx.WritePageIn(w, r.Request, rooms,
		func(v *roomStorageView) string { return v.Room },
		func(v *roomStorageView) *roomStorageView { return v },
		func(page httpx.Page[*roomStorageView]) any {
			view.Items, view.Next = page.Items, page.Next
			return view
		})
}

// report returns a report that has begun after the call. One is made at a time, for all that wait.
func (h *Storage) report(ctx context.Context) (*storageReport, error) {
	needed := h.begun.Load() + 1
	select {
	case h.turn <- struct{}{}:
	case <-ctx.Done():
		return nil, problem.New("overloaded")
	}
	defer func() { <-h.turn }()
	if h.latest.number < needed {
		h.latest = h.gather(context.WithoutCancel(ctx)) // others use it, and its steps have timeouts
	}
	return h.latest, nil
}

func (h *Storage) gather(ctx context.Context) *storageReport {
	report := &storageReport{number: h.begun.Add(1)}
	video, recordings := h.dvr.Usage(ctx), h.recordings.Usage(ctx)
	report.unreachable = sortedSet(slices.Concat(video.Unreachable, recordings.Unreachable))
	if video.HasStore {
		report.store = &storeView{video.IsForeign}
	}
	for _, id := range slices.Sorted(maps.Keys(video.Disks)) {
		disk := video.Disks[id]
		report.nodes = append(report.nodes, nodeStorageView{id, disk.Used, disk.Limit, disk.Free, disk.Size, recordings.Free[id]})
	}
	byRoom := video.ByRoom()
	for _, name := range sortedSet(slices.AppendSeq(slices.Collect(maps.Keys(byRoom)), maps.Keys(recordings.Rooms))) {
		settings, exists := h.registry.Room(name)
		report.rooms = append(report.rooms, &roomStorageView{
			Room: name, Title: settings.Title, Exists: exists,
			DVR: viewAmount(byRoom[name].Served), Recordings: recordings.Rooms[name], Orphans: viewAmount(byRoom[name].Orphans),
		})
	}
	return report
}

func sortedSet(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

func (h *Storage) adopt(w http.ResponseWriter, r *api.Request) error {
	return noContent(w, h.dvr.AdoptStore(r.Context(), r.Caller.Identity))
}
