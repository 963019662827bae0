package doctor

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/sluicemedia/sluice/internal/base/ffmpeg"
)

// nodeFFmpeg asks the server whether it has ffmpeg. It returns nothing if the server does not
// tell: it is another product or an older release, or has refused the token.
func (v *remoteCheck) nodeFFmpeg(ctx context.Context) []Result {
	header := http.Header{}
	if v.target.Token != "" {
		header.Set("Authorization", "Bearer "+v.target.Token)
	}
	r, err := fetch(ctx, v.client, http.MethodGet, v.me, header, nil)
	if err != nil {
		return []Result{unjudged("", "the node cannot be asked: %s", shortError(err))}
	}
	var node struct{ FFmpeg *bool }
	switch err := json.Unmarshal(r.body, &node); {
	case err != nil || node.FFmpeg == nil:
		return nil
	case *node.FFmpeg:
		return []Result{pass("the node has ffmpeg")}
	}
	return []Result{warning(ffmpeg.Remedy, ffmpeg.Consequences)}
}
