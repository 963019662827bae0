// Backend is an application server that creates rooms and issues tokens for them. It shares a
// signing key with the node, and browsers get only short-lived tokens for one room:
//
//	openssl rand -hex 32 > secret
//	sluice --auth-key-file secret &
//	go run ./examples/backend -key-file secret
//
// It has no login, so it listens on loopback. Add yours to createRoom and issueToken.
package main

import (
	"bytes"
	"context"
	"crypto/rand"
	_ "embed"
	"encoding/json"
	"flag"
	"fmt"
	"html/template"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"regexp"
	"strings"
	"time"

	"github.com/sluicemedia/sluice/auth"
)

const (
	tokenLifetime  = 10 * time.Minute
	requestTimeout = 10 * time.Second
)

var (
	//go:embed page.html
	pageSource string
	page       = template.Must(template.New("page").Parse(pageSource))

	// A token names its rooms by pattern, so an unchecked name such as "*" would open all of them.
	roomName = regexp.MustCompile(`^meeting-[A-Z2-7]{26,56}$`)
	userName = regexp.MustCompile(`^[\w-]{1,40}$`)
)

type backend struct {
	server string // the node's URL
	keys   *auth.Keys
}

func main() {
	listen := flag.String("listen", "127.0.0.1:3000", "address to serve on")
	server := flag.String("server", "http://127.0.0.1:8080", "URL of the node")
	keyFile := flag.String("key-file", "secret", "the node's --auth-key-file")
	flag.Parse()
	slog.Error("backend stopped", "error", run(*listen, *server, *keyFile))
	os.Exit(1) //nolint:forbidigo // this is main
}

func run(listen, server, keyFile string) error {
	secret, err := os.ReadFile(keyFile) //nolint:gosec // the operator names the file
	if err != nil {
		return fmt.Errorf("read the key: %w", err)
	}
	keys, err := auth.ParseKeys(secret)
	if err != nil {
		return fmt.Errorf("parse %s: %w", keyFile, err)
	}
	listener, err := net.Listen("tcp", listen)
	if err != nil {
		return err
	}
	slog.Info("listening", "url", "http://"+listener.Addr().String())
	b := backend{server: strings.TrimSuffix(server, "/"), keys: keys}
	return (&http.Server{Handler: b.routes(), ReadTimeout: requestTimeout}).Serve(listener)
}

func (b backend) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", b.servePage)
	mux.HandleFunc("GET /rooms/{room}", b.servePage)
	mux.HandleFunc("POST /rooms", b.createRoom)
	mux.HandleFunc("POST /rooms/{room}/tokens", b.issueToken)
	return http.NewCrossOriginProtection().Handler(mux)
}

func (b backend) servePage(w http.ResponseWriter, r *http.Request) {
	data := map[string]string{"Room": r.PathValue("room"), "Client": b.server + "/client/v1/sluice.js"}
	_ = page.Execute(w, data) // fails only if the client has disconnected
}

func (b backend) createRoom(w http.ResponseWriter, r *http.Request) {
	room := "meeting-" + rand.Text()
	if err := b.postRoom(r.Context(), room); err != nil {
		http.Error(w, "create the room: "+err.Error(), http.StatusBadGateway)
		return
	}
	http.Redirect(w, r, "/rooms/"+room, http.StatusSeeOther)
}

// postRoom creates a room on the node.
func (b backend) postRoom(ctx context.Context, room string) error {
	token, err := b.sign("backend", room, auth.Admin)
	if err != nil {
		return err
	}
	settings, err := json.Marshal(map[string]any{"name": room, "max_publications": 8})
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, b.server+"/v1/rooms", bytes.NewReader(settings))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Header.Set("Content-Type", "application/json")
	resp, err := (&http.Client{Timeout: requestTimeout}).Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusCreated {
		problem, _ := io.ReadAll(io.LimitReader(resp.Body, 4096)) // the status alone is still useful
		return fmt.Errorf("%s: %s", resp.Status, problem)
	}
	return nil
}

func (b backend) issueToken(w http.ResponseWriter, r *http.Request) {
	// Take the user from your session instead, and check that they may enter this room.
	user, room := r.URL.Query().Get("user"), r.PathValue("room")
	if !userName.MatchString(user) {
		http.Error(w, "user must be 1 to 40 letters, digits, dashes and underscores", http.StatusBadRequest)
		return
	}
	if !roomName.MatchString(room) {
		http.Error(w, "no such meeting", http.StatusNotFound)
		return
	}
	token, err := b.sign(user, room, auth.Publish, auth.Subscribe)
	if err != nil {
		http.Error(w, "sign the token: "+err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "text/plain")
	_, _ = io.WriteString(w, token) //nolint:gosec // a JWT, as plain text
}

// sign returns a JWT with the claims sub, rooms, can, iat and exp. Any JWT library can do that.
func (b backend) sign(identity, room string, can ...auth.Grant) (string, error) {
	now := time.Now()
	return b.keys.Mint(auth.Claims{
		Identity: identity, Rooms: []auth.Pattern{auth.Pattern(room)}, Can: can, Issued: now, Expires: now.Add(tokenLifetime),
	})
}
