package doctor

import (
	"context"
	"net/http"
	"strings"

	"github.com/sluicemedia/sluice/internal/base/hlsjs"
)

const hlsjsRemedy = "set --hlsjs-url to an https URL of dist/hls.min.js of hls.js, or build with make, which embeds it"

func checkHLSJS(_ context.Context, n *Node) []Result {
	return evaluateHLSJS(n.HLSJS, n.URL)
}

// playerHLSJS reads the source of hls.js from the server's player page. It returns nothing
// for other servers, whose pages name none.
func (v *remoteCheck) playerHLSJS(ctx context.Context) []Result {
	page, err := fetch(ctx, v.client, http.MethodGet, v.player, nil, nil)
	if err != nil {
		return []Result{unjudged("", "the player page cannot be read: %s", shortError(err))}
	}
	return evaluateHLSJS(hlsjs.SourceOfPage(page.body), page.from.String())
}

// evaluateHLSJS does not fetch a source, because it is the viewers who have to reach it.
func evaluateHLSJS(source, pageURL string) []Result {
	seen := hlsjs.Describe(source)
	switch {
	case source == "":
		return nil
	case source == hlsjs.Off:
		return []Result{warning(hlsjsRemedy, "%s", seen)}
	case strings.HasPrefix(source, "http:") && strings.HasPrefix(pageURL, "https:"):
		return []Result{warning(hlsjsRemedy, "%s, but browsers may block http scripts on an https page", seen)}
	}
	return []Result{pass("%s", seen)}
}
