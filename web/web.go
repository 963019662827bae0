// Package web serves the gateway's built-in pages: the room list, the player, the
// publisher, calls, recordings and administration. They are plain ES modules and style
// sheets, embedded as written, with no build step: the node joins a page's modules when that
// page is first requested. The only third-party code is hls.js,
// which is embedded if scripts/hlsjs has put it into third_party before the build.
// Otherwise it comes from Config.FetchHLSJS. Either way, browsers load it from the node.
//
// In assets, each page has a folder, and shared holds what several pages use. The folder
// client holds the player, the publisher and the room logic, and imports nothing from
// outside itself. No page imports from another.
//
// Apart from its link preview, a page is identical for every room; its script reads the room
// from the URL. New inserts the operator's brand, the ffmpeg commands and the source of
// hls.js, and it adds a version to the asset paths, so that browsers can cache
// assets indefinitely without mixing the scripts of two releases.
//
// The package leaves no goroutines running, and the pages are immutable after New.
package web

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"embed"
	"encoding/base64"
	"fmt"
	"html"
	"io/fs"
	"net/http"
	"path"
	"strings"
	"sync"

	"github.com/sluicemedia/sluice/internal/base/ffmpegcmd"
)

//go:embed assets third_party
var assets embed.FS

// Config configures the pages and their security headers. The zero value is the strictest.
type Config struct {
	// FrameAncestors are the origins that may show the pages in a frame, such as
	// "https://example.org" or "'self'". Empty forbids framing. Pages.Embed ignores it.
	FrameAncestors []string
	// ConnectOrigins are the other origins that the pages may send requests to, such as
	// the public URLs of the nodes that a cluster redirects sessions to.
	ConnectOrigins []string
	// FetchHLSJS returns the same copy of hls.js whenever it succeeds. It is called when a player needs that
	// file, unless [EmbedsHLSJS]. If it is nil, the player of such a build uses only the browser's own HLS.
	FetchHLSJS func(context.Context) ([]byte, error)
	// Posters lets the index and the player load images from any origin.
	Posters bool
	Brand   Brand
}

// Pages holds the handlers. They serve GET and HEAD, and respond to other methods with
// 405.
type Pages struct {
	// Index lists the rooms; for "/".
	Index http.Handler
	// Play and Publish serve every room; for "/play/{room}" and "/publish/{room}".
	Play, Publish http.Handler
	// Embed is the player alone, which any site may put in a frame; for "/embed/{room}".
	Embed http.Handler
	// Meet is the call page; for "/meet/{room}".
	Meet http.Handler
	// Call places and answers calls; for "/call".
	Call http.Handler
	// Admin is the operator's view of all rooms; for "/admin".
	Admin http.Handler
	// Recordings lists and plays a room's recordings; for "/recordings/{room}".
	Recordings http.Handler
	// Wall shows the cameras of several rooms; for "/wall".
	Wall http.Handler
	// Assets serves scripts, styles and images; for every path below "/assets/".
	Assets http.Handler
	// Client serves the browser client, which loads its modules from Assets; for "sluice.js",
	// "player.js" and "sluice.d.ts" below "/client/v1/". Other origins need CORS headers on both.
	Client http.Handler
}

// New prepares the pages. It returns an error if an origin in cfg does not fit into
// a Content-Security-Policy, if the brand is invalid, or if an embedded file cannot be read.
func New(cfg Config) (*Pages, error) { return newPages(cfg, EmbedsHLSJS()) }

func newPages(cfg Config, embedsHLSJS bool) (*Pages, error) {
	for _, origin := range append(append([]string{}, cfg.FrameAncestors...), cfg.ConnectOrigins...) {
		if origin == "" || strings.ContainsAny(origin, " ;,\r\n\t") {
			return nil, fmt.Errorf("web: not an origin: %q", origin)
		}
	}
	edits, err := cfg.Brand.edits()
	if err != nil {
		return nil, fmt.Errorf("web: Brand: %w", err)
	}
	branded, err := plainAssets()
	if len(edits) > 0 {
		branded, err = readAssets(edits)
	}
	if err != nil {
		return nil, err
	}
	files, version := branded.files, branded.version
	header := pageHeader(Config{FrameAncestors: cfg.FrameAncestors, ConnectOrigins: cfg.ConnectOrigins})
	hlsjsSource, fetched := sourceOfHLSJS(embedsHLSJS, cfg.FetchHLSJS)
	meta := `<meta name="hlsjs" content="` + hlsjsSource + `">`
	// The name is inserted last, because it may contain "assets/".
	finish := func(page []byte) []byte {
		return bytes.Replace(cfg.Brand.withName(versioned(page, version)), []byte(`<meta name="hlsjs">`), []byte(meta), 1)
	}
	pageOf := func(name string, edit func([]byte) []byte) *pageHandler {
		source := files[name].plain
		return &pageHandler{
			header:  header,
			file:    lazyFile(name, func() []byte { return finish(edit(withBundle(source()))) }),
			slashed: lazyFile(name, func() []byte { return finish(forTrailingSlash(edit(withBundle(source())))) }),
		}
	}
	page := func(name string) *pageHandler { return pageOf(name, withFFmpegCommand) }
	index := page("index/index.html")
	index.header = pageHeader(cfg)
	play := page("play/play.html")
	play.header = allowingCaptions(pageHeader(cfg))
	return &Pages{
		Index:      index,
		Play:       play,
		Embed:      &pageHandler{header: allowingCaptions(embedHeader(cfg)), file: play.file, slashed: play.slashed},
		Publish:    page("publish/publish.html"),
		Meet:       page("meet/meet.html"),
		Call:       pageOf("meet/meet.html", forDialing),
		Admin:      page("admin/admin.html"),
		Recordings: page("recordings/recordings.html"),
		Wall:       page("wall/wall.html"),
		Client:     newClientHandler(files, version, hlsjsSource),
		Assets:     &assetHandler{files: files, version: version, hlsjs: fetched},
	}, nil
}

// file is an embedded file in plain and compressed form.
type file struct {
	contentType string
	plain       func() []byte // loads on first use
	gzipped     func() []byte // compresses on first use; returns nil if that fails
	etag        string
}

// newFile returns a file whose content is the result of load. It keeps no copy until the file
// is requested, because many nodes never serve a page.
func newFile(name string, load func() []byte) file {
	sum := sha256.Sum256(load())
	plain := sync.OnceValue(load)
	return file{
		contentType: contentTypes[path.Ext(name)],
		plain:       plain,
		gzipped:     sync.OnceValue(func() []byte { return compress(plain()) }),
		etag:        base64.RawURLEncoding.EncodeToString(sum[:12]),
	}
}

// lazyFile is newFile for content that is costly to make.
func lazyFile(name string, load func() []byte) func() file {
	return sync.OnceValue(func() file {
		content := load()
		return newFile(name, func() []byte { return content })
	})
}

func compress(content []byte) []byte {
	var gzipped bytes.Buffer
	w, err := gzip.NewWriterLevel(&gzipped, gzip.BestCompression)
	if err != nil {
		return nil
	}
	if _, err := w.Write(content); err != nil || w.Close() != nil {
		return nil
	}
	return gzipped.Bytes()
}

// contentTypes replaces the mime package, which reads the system's MIME tables: a
// system that maps .js to text/plain would break every page.
var contentTypes = map[string]string{
	".css":  "text/css; charset=utf-8",
	".html": "text/html; charset=utf-8",
	".js":   "text/javascript; charset=utf-8",
	".svg":  "image/svg+xml",
	".txt":  "text/plain; charset=utf-8",
}

type assetSet struct {
	files   map[string]file // by their path below /assets/
	version string          // a hash of all files, so that modules of different releases are never combined
}

// plainAssets are shared by all nodes of a process that have no brand.
var plainAssets = sync.OnceValues(func() (assetSet, error) { return readAssets(nil) })

// readAssets returns the embedded files, each changed by its function in edits.
func readAssets(edits map[string]func([]byte) []byte) (assetSet, error) {
	files := make(map[string]file)
	all := sha256.New()
	err := fs.WalkDir(assets, ".", func(p string, entry fs.DirEntry, err error) error {
		if err != nil {
			return fmt.Errorf("web: read embedded file: %w", err)
		}
		root, name, _ := strings.Cut(p, "/")
		if entry.IsDir() || root == "third_party" && !strings.HasPrefix(name, "hls.") {
			return nil
		}
		f := newFile(name, func() []byte {
			content, _ := assets.ReadFile(p) // an embedded file that exists can be read
			if edit := edits[name]; edit != nil {
				return edit(content)
			}
			return content
		})
		if f.contentType == "" {
			return fmt.Errorf("web: no content type for %s", name)
		}
		files[name] = f
		_, _ = fmt.Fprintf(all, "%s %s\n", name, f.etag) // writing to a hash cannot fail
		return nil
	})
	return assetSet{files, base64.RawURLEncoding.EncodeToString(all.Sum(nil)[:9])}, err
}

// versioned inserts version into a page's asset paths. The paths stay relative, so that
// a proxy can serve the gateway below a path prefix.
func versioned(page []byte, version string) []byte {
	return bytes.ReplaceAll(page, []byte(`assets/`), []byte("assets/"+version+"/"))
}

// withFFmpegCommand fills in the commands of the index and admin pages. Their scripts add the URLs.
func withFFmpegCommand(page []byte) []byte {
	command := strings.Join(ffmpegcmd.Publish("input.mp4", `"YOUR_TOKEN"`, `"WHIP_URL"`), " \\\n  ")
	whip, aac := ffmpegcmd.TestPattern()
	return []byte(strings.NewReplacer(
		"FFMPEG_COMMAND", html.EscapeString(command), "FFMPEG_WHIP", html.EscapeString(whip), "FFMPEG_AAC", html.EscapeString(aac),
	).Replace(string(page)))
}

// forDialing turns the page of /meet/{room} into that of /call, which is one level
// further up, starts without the lobby, and speaks of calls.
func forDialing(page []byte) []byte {
	return []byte(strings.NewReplacer(
		`"../assets/`, `"assets/`, `"../"`, `"./"`, `<body class="`, `<body class="dialing `, ` id="lobby"`, ` id="lobby" hidden`,
		"the meeting", "the call", "The meeting", "The call", "this meeting", "this call", "This meeting", "This call",
	).Replace(string(page)))
}
