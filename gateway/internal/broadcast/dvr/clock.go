package dvr

import (
	"context"
	"errors"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/room/dvrseries"
)

// correctOrders keeps the orders that are dated in the future from applying to what a room stores now.
func correctOrders(ctx context.Context, registry *cluster.Node, name string) error {
	room, _ := registry.Room(name)
	if room.DVR == nil {
		return nil
	}
	if err := dvrseries.CorrectClock(ctx, registry, dvrseries.Current(room)); err != nil && !errors.Is(err, cluster.ErrConflict) {
		return err
	}
	return correctErasure(ctx, registry, room)
}

// correctErasure begins a new series if a room was erased up to a time in the future, by a clock that
// has been corrected since. The erasure would otherwise hide what the room stores now. It still holds
// for the old series, which the room continues to serve.
func correctErasure(ctx context.Context, registry *cluster.Node, before cluster.Room) error {
	if time.Until(before.DVR.Erased) <= dvrseries.MaxClockSkew {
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
