package dvr

import (
	"context"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/internal/room/dvrseries"
)

// correctErasure begins a new series if a room was erased up to a time in the future, by a clock that
// has been corrected since. The erasure would otherwise hide what the room stores now. It still holds
// for the old series, which the room continues to serve.
func correctErasure(ctx context.Context, registry *cluster.Node, name string) error {
	before, _ := registry.Room(name)
	if before.DVR == nil || time.Until(before.DVR.Erased) <= dvrseries.MaxClockSkew {
		return nil
	}
	after := before
	after.DVR = &cluster.DVR{Keep: before.DVR.Keep, Viewers: before.DVR.Viewers, Started: time.Now().UTC()}
	plan, err := dvrseries.Plan(registry, before, after.DVR, dvrseries.Intent{Continues: true})
	if err == nil {
		_, err = plan.Commit(ctx, cluster.Request{}, &after)
	}
	return err
}
