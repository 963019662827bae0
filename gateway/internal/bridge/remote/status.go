package remote

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"

	"github.com/sluicemedia/sluice/gateway/internal/bridge"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/dial"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/ingest"
	"github.com/sluicemedia/sluice/gateway/internal/bridge/restream"
)

// Values of Status.State.
const (
	idle       = "idle"
	connecting = "connecting"
	live       = "live"
	retrying   = "retrying"
)

// Causes that keep a task from running. Those of connections come from other packages.
const (
	causeKey        = "secret-key"
	causeInvalidURL = "invalid-url" // stored by a later release
	causeEncrypted  = "room-encrypted"
	causeCutOff     = "cut-off"
	causeDraining   = "draining"
	causeOverloaded = "overloaded"
)

// Status says what a source or destination does, and what is wrong with it.
type Status struct {
	State string
	Fault
}

// Fault says what is wrong. The zero value means that nothing is.
type Fault struct {
	Cause           string
	Detail          string // for people; may be empty
	SeenFingerprint string // of a certificate that is not trusted
}

// faultOf describes the error of an adapter, which contains no secret.
func faultOf(err error) Fault {
	f := Fault{Cause: restream.CauseOf(err)}
	if f.Cause != "" {
		f.Detail = detailOf(err)
	}
	if untrusted, ok := errors.AsType[*dial.CertificateError](err); ok {
		f.SeenFingerprint = untrusted.Fingerprint
	}
	return f
}

// sourceFault describes the session of a source.
func sourceFault(s ingest.SourceStatus) Fault {
	f := Fault{Cause: string(s.Cause), Detail: detailOf(s.Err)}
	if advice, ok := s.Cause.Advice(); ok && f.Detail == "" {
		f.Detail = advice.Title
	}
	return f
}

// detailOf returns the text of an error without addresses, because a room's administrator is not
// to learn about the node's network. It returns "" for nil.
func detailOf(err error) string {
	switch failed, isNetwork := errors.AsType[*net.OpError](err); {
	case err == nil:
		return ""
	case errors.Is(err, bridge.ErrAddress):
		return bridge.ErrAddress.Error()
	case isNetwork:
		return strings.Replace(err.Error(), failed.Error(), failed.Err.Error(), 1)
	case errors.Is(err, io.EOF):
		return strings.Replace(err.Error(), io.EOF.Error(), "the server closed the connection", 1)
	}
	return strings.Replace(err.Error(), context.DeadlineExceeded.Error(), "no response in time", 1)
}
