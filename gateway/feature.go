package gateway

import (
	"context"
	"slices"
	"sync"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/analytics/schema"
	"github.com/sluicemedia/sluice/gateway/internal/api"
	"github.com/sluicemedia/sluice/gateway/internal/node/metrics"
	"github.com/sluicemedia/sluice/internal/rtc/session"
	"github.com/sluicemedia/sluice/internal/rtc/sfu"
)

// feature connects a component that builds on the rooms to the rest of the node. Each
// field is optional.
type feature struct {
	run         func(context.Context) // until the node has stopped
	close       func()                // before the rooms close
	flush       func(context.Context) // after the last event, while other nodes can still be called
	routes      func(*api.Locator) []api.Route
	collect     metrics.Source
	apply       func(cluster.Change)
	onRoomEvent func(sfu.Event)
	onSession   func(session.Event)
	onAnalytics func(schema.Event)          // called by one goroutine at a time; must not block
	sentBytes   func() uint64               // to viewers, in total
	warnings    func(cluster.Room) []string // about settings that this node cannot carry out; must not block
}

// features lists the features of a node. Later ones may use earlier ones.
type features []feature

// openFeatures creates the components for broadcasts, calls and analytics.
func (g *Gateway) openFeatures(context.Context) error {
	for _, open := range []func(*Gateway) (feature, error){
		openInFlight, openRecordingSpace, openWorkers, openTranscode, openDVR, openHLS, openMix, openCompose,
		openIngest, openRTMP, openSRT, openRTSP, openRemotes,
		openDataChannels, openSpeakers, openModeration, openDirect, openSharing, openRinging,
		openRollups, openKafka, openParquet, openCollector, openReports, openHealth,
	} {
		f, err := open(g)
		if err != nil {
			return err
		}
		g.features = append(g.features, f)
	}
	return nil
}

func (fs features) workers() (list []func(context.Context)) {
	for _, f := range fs {
		if f.run != nil {
			list = append(list, f.run)
		}
	}
	return list
}

func (fs features) routes(locate *api.Locator) (list []api.Route) {
	for _, f := range fs {
		if f.routes != nil {
			list = append(list, f.routes(locate)...)
		}
	}
	return list
}

func (fs features) metrics() (list []metrics.Source) {
	for _, f := range fs {
		if f.collect != nil {
			list = append(list, f.collect)
		}
	}
	return list
}

func (fs features) apply(c cluster.Change) {
	for _, f := range fs {
		if f.apply != nil {
			f.apply(c)
		}
	}
}

func (fs features) onRoomEvent(e sfu.Event) {
	for _, f := range fs {
		if f.onRoomEvent != nil {
			f.onRoomEvent(e)
		}
	}
}

func (fs features) onSession(e session.Event) {
	for _, f := range fs {
		if f.onSession != nil {
			f.onSession(e)
		}
	}
}

func (fs features) onAnalytics(e schema.Event) {
	for _, f := range fs {
		if f.onAnalytics != nil {
			f.onAnalytics(e)
		}
	}
}

func (fs features) warnings(r cluster.Room) (list []string) {
	for _, f := range fs {
		if f.warnings != nil {
			list = append(list, f.warnings(r)...)
		}
	}
	return list
}

func (fs features) sentBytes() (total uint64) {
	for _, f := range fs {
		if f.sentBytes != nil {
			total += f.sentBytes()
		}
	}
	return total
}

func (fs features) close() {
	for _, f := range slices.Backward(fs) {
		if f.close != nil {
			f.close()
		}
	}
}

// flush runs the sinks of analytics events concurrently, so that their waits do not add up.
func (fs features) flush(ctx context.Context) {
	var sinks sync.WaitGroup
	defer sinks.Wait()
	for _, f := range slices.Backward(fs) {
		switch {
		case f.flush == nil:
		case f.onAnalytics != nil:
			sinks.Go(func() { f.flush(ctx) })
		default:
			f.flush(ctx)
		}
	}
}
