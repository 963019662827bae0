package dvrseries

import (
	"context"
	"log/slog"
	"strings"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/base/workset"
)

// tenantTable has the name of each room's tenant, as text. It is a stored format.
const tenantTable = "dvr-tenants"

// TenantOf returns the tenant that a room's video counts for, or "" if the room counts on its own.
func TenantOf(registry *cluster.Node, room string) string {
	e, _ := registry.Entry(tenantTable, room)
	return string(e.Value)
}

// Tenants assigns each permanent room to the tenant with the shortest prefix that has used it. The
// assignment does not depend on which client creates the room or enables dvr. It is safe for concurrent use.
type Tenants struct {
	registry *cluster.Node
	log      *slog.Logger
	uses     *workset.Set // ROOM/TENANT
}

// NewTenants returns a Tenants, which writes nothing until Run.
func NewTenants(registry *cluster.Node, log *slog.Logger) *Tenants {
	return &Tenants{registry: registry, log: log, uses: workset.New()}
}

// Note is an access.Authority.OnTenant.
func (t *Tenants) Note(room, tenant string) {
	if t.isWider(room, tenant) {
		t.uses.Add(room + "/" + tenant)
	}
}

// isWider reports whether a permanent room has no tenant, or one with a longer name.
func (t *Tenants) isWider(room, tenant string) bool {
	if known := TenantOf(t.registry, room); known != "" {
		return len(tenant) < len(known)
	}
	_, isPermanent := t.registry.Room(room)
	return isPermanent
}

// Run stores the assignments until ctx is done.
func (t *Tenants) Run(ctx context.Context) {
	t.uses.Run(ctx, func(use string) {
		room, tenant, _ := strings.Cut(use, "/")
		if !t.isWider(room, tenant) {
			return
		}
		entry := cluster.Entry{Table: tenantTable, Key: room, Room: room, Value: []byte(tenant)}
		if _, err := t.registry.PutEntry(ctx, cluster.Request{}, entry); err != nil {
			t.log.Debug("a room was not assigned to its tenant; its next use tries again", "room", room, "err", err)
		}
	})
}
