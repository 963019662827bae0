package doctest

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const index = "docs/README.md"

// releasedLinks are the pages that released programs name in their help, errors, alerts and API.
var releasedLinks = strings.Fields(`access.md adaptation.md analytics.md#kafka analytics.md#parquet authentication.md backup.md
	broadcast.md#mix-several-publications browser-client.md calls.md cdn.md clients.md#bandwidth-adaptation clients.md#player-reports
	clients.md#room-events cluster.md compose.md composite.md configuration.md destinations.md direct-calls.md encoders.md events.md
	hls.md#behind-a-cdn https.md install.md#docker-compose kafka.md kubernetes.md meetings.md#direct-meetings meetings.md#peer-to-peer-calls
	mixing.md monitoring.md parquet.md performance.md player-reports.md production.md#behind-a-reverse-proxy production.md#https
	recording.md#back-up-running-recordings recording.md#compose-one-video recording.md#share-it-with-the-participants reference/alerts.md
	reference/configuration.md reference/network.md#turn reference/rewind.md#states reverse-proxy.md rewind.md ringing.md rtsp.md sources.md
	transcoding-nodes.md transcoding.md#capacity transcoding.md#install-ffmpeg turn.md webhooks.md`)

func TestReleasedLinks(t *testing.T) {
	for _, link := range releasedLinks {
		if err := checkLink(os.DirFS(repository), index, link); err != nil {
			t.Errorf("docs/%s: %v", link, err)
		}
	}
}

// isPointer reports whether a page only keeps a released link working. Such a page has no title.
func isPointer(t *testing.T, name string) bool {
	t.Helper()
	isReleased := slices.ContainsFunc(releasedLinks, func(link string) bool { return strings.HasPrefix("docs/"+link, name) })
	return isReleased && !strings.HasPrefix(readFile(t, name), "# ")
}

// linkedFiles returns the files to which a page links.
func linkedFiles(t *testing.T, name string) (files []string) {
	t.Helper()
	for _, link := range parseMarkdown(readFile(t, name)).links() {
		file, _, _ := strings.Cut(link, "#")
		files = append(files, path.Join(path.Dir(name), file))
	}
	return files
}

func TestEveryPageIsListed(t *testing.T) {
	for _, name := range markdownFiles(t) {
		list := index
		if path.Dir(name) == "docs/adr" && path.Base(name) != "README.md" {
			list = "docs/adr/README.md"
		}
		isInManual := path.Dir(name) == "." || strings.HasPrefix(name, "docs/")
		if isInManual && name != index && !isPointer(t, name) && !slices.Contains(linkedFiles(t, list), name) {
			t.Errorf("%s does not list %s", list, name)
		}
	}
}

func TestNoPageLinksToAPointer(t *testing.T) {
	for _, name := range markdownFiles(t) {
		for _, file := range linkedFiles(t, name) {
			if path.Ext(file) == ".md" && isPointer(t, file) {
				t.Errorf("%s links to %s, which only points to another page", name, file)
			}
		}
	}
}

func TestGuidesEndWithTheirLimits(t *testing.T) {
	oneTable := regexp.MustCompile(`^(\|.*\n)+$`)
	for _, name := range guides(t) {
		if _, limits, found := strings.Cut(readFile(t, name), "\n## Limits\n\n"); found && name != "README.md" && !oneTable.MatchString(limits) {
			t.Errorf("%s: the section Limits must be the last one, and one table", name)
		}
	}
}

func TestManualStaysShort(t *testing.T) {
	generated := regexp.MustCompile(`^# .*\n\nGenerated from .*do not edit`)
	words := map[string]int{}
	for _, name := range markdownFiles(t) {
		if text := readFile(t, name); !generated.MatchString(text) {
			words[path.Dir(name)] += len(strings.Fields(text))
		}
	}
	if got, limit := words["docs"]+words["docs/reference"], 55_000; got > limit {
		t.Errorf("the manual has %d words without its generated pages, want at most %d", got, limit)
	}
	if got, limit := words["docs/adr"], 50_000; got > limit {
		t.Errorf("the ADRs have %d words, want at most %d", got, limit)
	}
}
