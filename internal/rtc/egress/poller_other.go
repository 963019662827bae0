//go:build !linux

package egress

// poller does nothing on this system, where the runtime polls the network at its own pace.
type poller struct{}

func newPoller() *poller { return nil }

func (*poller) poll() {}

func (*poller) close() {}
