package room

import (
	"regexp"
	"time"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// The limits of reconnect_window, in seconds. The first is also its default.
const minReconnectWindow, maxReconnectWindow = 30, 1800

// languageTag matches the usual forms of BCP 47.
var languageTag = regexp.MustCompile(`^[A-Za-z]{2,3}(-[A-Za-z0-9]{2,8}){0,3}$`)

// ReconnectWindow returns how long a room's HLS and destinations continue without a publisher.
func ReconnectWindow(r cluster.Room) time.Duration {
	return time.Duration(max(r.ReconnectWindow, minReconnectWindow)) * time.Second
}

func checkReconnectWindow(f jsonbody.Field[int]) error {
	if f.Set && !f.Null && (f.Value < minReconnectWindow || f.Value > maxReconnectWindow) {
		return problem.InvalidField("reconnect_window must be %d to %d seconds.", minReconnectWindow, maxReconnectWindow)
	}
	return nil
}

func checkCaptions(language string) error {
	if language != "" && !languageTag.MatchString(language) {
		return problem.InvalidField("captions must be a language tag such as en or pt-BR, or null.")
	}
	return nil
}
