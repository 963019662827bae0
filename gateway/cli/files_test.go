package cli

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/golang-jwt/jwt/v5"

	"github.com/sluicemedia/sluice/auth"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

func encodeUTF16(s string, order binary.AppendByteOrder) string {
	var out []byte
	for _, unit := range utf16.Encode([]rune(s)) {
		out = order.AppendUint16(out, unit)
	}
	return string(out)
}

// encodePowerShell encodes s as the > operator of Windows PowerShell does.
func encodePowerShell(s string) string {
	return encodeUTF16("\ufeff"+strings.ReplaceAll(s, "\n", "\r\n"), binary.LittleEndian)
}

// startNode runs a node until the test ends. It returns the node's URL and a function that reads its log.
func startNode(t *testing.T, flags ...string) (url string, log func() string) {
	t.Helper()
	logFile, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	args := loopbackFlags(t, flags...)
	r, w := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.CloseWithError(run(t.Context(), args, w, logFile))
	}()
	t.Cleanup(func() {
		<-done
		_ = logFile.Close() // nothing reads it afterwards
	})
	first, err := bufio.NewReader(r).ReadString('\n') // the banner is a single write
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSuffix(strings.Fields(first)[1], "/"), func() string {
		text, _ := os.ReadFile(logFile.Name()) // an unreadable log fails the comparison
		return string(text)
	}
}

func request(t *testing.T, method, url, token string) (status int, header http.Header, body string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }() // read-only
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, resp.Header, string(text)
}

func signedToken(t *testing.T, secret string) string {
	t.Helper()
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{
		"sub": "a", "rooms": []string{"*"}, "can": []auth.Grant{auth.Admin}, "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix(),
	}).SignedString([]byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func TestNodeReadsFilesAsSaved(t *testing.T) {
	t.Parallel()
	tokens := keyFile(t, encodePowerShell("# keys\n\"quoted-key\" * admin, subscribe # OBS\n"))
	secret := keyFile(t, "\ufeff# secret\n'"+tokenSecret+"' \n\n")
	ice := keyFile(t, encodePowerShell("stun:127.0.0.1:1 # office\nturn:127.0.0.1:2 # backup\nturn:127.0.0.1:3 username=ann credential=#pw\n"))
	url, log := startNode(t, "--config", configFile(t, encodePowerShell(fmt.Sprintf(
		"auth-token-file: %s\nauth-key-file: %s\nice-servers-file: %s\nlog-level: INFO\n", tokens, secret, ice))))

	var minted strings.Builder
	if err := run(t.Context(), []string{"token", "--key-file", secret, "--room", "*", "--admin", "--identity", "a", "--ttl", "1d"}, &minted, io.Discard); err != nil {
		t.Fatal(err)
	}
	for _, token := range []string{"quoted-key", `"quoted-key"`, signedToken(t, tokenSecret), strings.TrimSpace(minted.String())} {
		if status, _, body := request(t, "GET", url+"/v1/rooms", token); status != http.StatusOK {
			t.Errorf("%s: got %d %s, want 200", token, status, body)
		}
	}
	_, header, _ := request(t, "OPTIONS", url+"/whep/demo", "quoted-key")
	if got, want := header.Values("Link"), []string{
		`<turn:127.0.0.1:3?transport=udp>; rel="ice-server"; username="ann"; credential="#pw"; credential-type="password"`,
		`<stun:127.0.0.1:1>; rel="ice-server"`,
	}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if err := run(t.Context(), []string{"cluster", "status", "--url", url, "--token-file", keyFile(t, encodePowerShell("# admin\nquoted-key\n"))}, io.Discard, io.Discard); err != nil {
		t.Errorf("cluster status: %v", err)
	}

	if err := os.Rename(keyFile(t, "\ufeff# no keys\r"), tokens); err != nil {
		t.Fatal(err)
	}
	poll := time.NewTicker(10 * time.Millisecond)
	defer poll.Stop()
	for deadline := time.Now().Add(testwait.HangGuard); !strings.Contains(log(), "configuration reloaded") && time.Now().Before(deadline); {
		<-poll.C
	}
	if status, _, _ := request(t, "GET", url+"/v1/rooms", "quoted-key"); status != http.StatusUnauthorized {
		t.Errorf("after the reload: got %d, want 401", status)
	}
	for text, want := range map[string]int{"around the secret": 1, ice + ": line 2": 1, "has no keys": 1, tokenSecret: 0, "#pw": 0} {
		if got := strings.Count(log(), text); got != want {
			t.Errorf("%q is logged %d times, want %d", text, got, want)
		}
	}
}

func TestConfigErrorsNameTheCause(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"log-levl: info":                "did you mean log-level?",
		"SLUICE_LOG_LEVEL: info":        "did you mean log-level?",
		"log-level: inof":               "did you mean info?",
		"turn: sometimes":               "HOST:PORT",
		"frame-ancestors: https://a; *": "not an origin",
		"public-rooms: *":               "in quotes",
		"public-rooms: [a, *]":          "in quotes",
		"frame-ancestors: *.a.example":  "in quotes",
		"interfaces: !docker*":          "in quotes",
	} {
		path := configFile(t, "node: a\n"+text+"\n")
		if err := run(t.Context(), []string{"config", "check", path}, io.Discard, io.Discard); err == nil ||
			!strings.HasPrefix(err.Error(), path+":2: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want file, line and %q", text, err, want)
		}
	}
	if log := startupLog(t, "--config", configFile(t, "# gr\xfcn\nacme-email: gr\xfcn@example.org\n")); !strings.Contains(log, "acme-email: the value is not valid UTF-8") {
		t.Errorf("got %s, want a warning about the encoding", log)
	}
}

func TestStrictCheckReadsTheEnvironment(t *testing.T) {
	args := []string{"config", "check", "--strict", configFile(t, "auth-token-file: missing\n")}
	t.Setenv("SLUICE_AUTH_TOKEN_FILE", tokenFile(t))
	if err := run(t.Context(), args, io.Discard, io.Discard); err != nil {
		t.Error(err)
	}
	t.Setenv("SLUICE_AUTH_TOKEN_FILE", "also-missing")
	if err := run(t.Context(), args, io.Discard, io.Discard); err == nil || !strings.HasPrefix(err.Error(), "auth-token-file: ") {
		t.Errorf("got %v, want an error that does not blame the file's line", err)
	}
}

func TestPathsInSettings(t *testing.T) {
	home, work := t.TempDir(), t.TempDir()
	t.Setenv("HOME", home)
	t.Chdir(work)
	startupLog(t, "--data", "~/new")
	if _, err := os.Stat(filepath.Join(home, "new", "node-id")); err != nil {
		t.Error(err)
	}
	if err := os.MkdirAll("~/old", 0o700); err != nil {
		t.Fatal(err)
	}
	log := startupLog(t, "--data", "~/old")
	if _, err := os.Stat("~/old/node-id"); err != nil || !strings.Contains(log, "used as written") {
		t.Errorf("got %v and %s, want the existing directory and a warning", err, log)
	}

	path := configFile(t, "auth-token-file: keys.txt\n")
	sibling := filepath.Join(filepath.Dir(path), "keys.txt")
	if err := os.Rename(tokenFile(t), sibling); err != nil {
		t.Fatal(err)
	}
	err := run(t.Context(), loopbackFlags(t, "--config", path), io.Discard, io.Discard)
	if got := fmt.Sprint(err); !strings.Contains(got, filepath.Join(work, "keys.txt")) || !strings.Contains(got, sibling) {
		t.Errorf("got %v, want both absolute paths", err)
	}
}
