package rtsp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/bluenviron/gortsplib/v5/pkg/base"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
)

var errTransport = fmt.Errorf("%w for the transport of media", bridge.ErrRefused)

// transportError marks an error after which the other transport may work. The status for this is
// 461, but servers use many others, or hang up.
func transportError(err error) error {
	if refusal, ok := errors.AsType[*statusError](err); ok && refusal.status >= base.StatusBadRequest || errors.Is(err, io.EOF) {
		return fmt.Errorf("%w: %w", errTransport, err)
	}
	return err
}

// setUp sends the SETUP of a track.
func setUp(ctx context.Context, c *client, t *track) error {
	if c.udp != nil {
		return setUpUDP(ctx, c, t)
	}
	offer := fmt.Sprintf("RTP/AVP/TCP;unicast;interleaved=%d-%d", t.channel, t.channel+1)
	res, err := c.do(base.Setup, t.url, base.Header{"Transport": {offer}})
	if err != nil {
		return transportError(err)
	}
	c.setSession(res)
	answer := strings.ToLower(header(res, "Transport"))
	if channel, ok := transportNumber(answer, "interleaved"); ok {
		t.channel = int(channel)
	} else if answer != "" && !strings.Contains(answer, "tcp") {
		return errTransport
	}
	return nil
}

func setUpUDP(ctx context.Context, c *client, t *track) error {
	port, err := c.udp.listen()
	if err != nil {
		return err
	}
	offer := fmt.Sprintf("RTP/AVP;unicast;client_port=%d-%d", port, port+1)
	res, err := c.do(base.Setup, t.url, base.Header{"Transport": {offer}})
	if err != nil {
		return transportError(err)
	}
	c.setSession(res)
	t.sequence.lossy = true
	if serverPort, ok := transportNumber(strings.ToLower(header(res, "Transport")), "server_port"); ok {
		c.udp.openPath(ctx, t.channel, serverPort)
	}
	return nil
}

// transportNumber returns the first number of a parameter of a Transport header. It ignores the
// rest, which is often invalid.
func transportNumber(header, name string) (n uint16, ok bool) {
	_, value, _ := strings.Cut(strings.ReplaceAll(header, " ", ""), name+"=")
	if end := strings.IndexAny(value, "-;,"); end >= 0 {
		value = value[:end]
	}
	number, err := strconv.ParseUint(value, 10, 16)
	return uint16(number), err == nil
}
