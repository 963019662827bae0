package cli

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
	"github.com/sluicemedia/sluice/internal/test/testenv"
	"github.com/sluicemedia/sluice/internal/test/testwait"
)

// terminal is the user's side of a pseudoterminal.
type terminal struct {
	t      *testing.T
	master *os.File
	unread string
}

// startOnTerminal starts cmd with a new terminal as its stdin and stderr, and as its
// stdout unless that is set.
func startOnTerminal(t *testing.T, cmd *exec.Cmd, columns uint16) *terminal {
	t.Helper()
	fd, err := unix.Open("/dev/ptmx", unix.O_RDWR|unix.O_NOCTTY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	master := os.NewFile(uintptr(fd), "/dev/ptmx")
	t.Cleanup(func() { master.Close() })
	number, err := unix.IoctlGetInt(fd, unix.TIOCGPTN)
	if err := errors.Join(err, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0), unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 50, Col: columns})); err != nil {
		t.Fatal(err)
	}
	slave, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer slave.Close()
	cmd.Stdin, cmd.Stderr, cmd.SysProcAttr = slave, slave, &syscall.SysProcAttr{Setsid: true, Setctty: true}
	if cmd.Stdout == nil {
		cmd.Stdout = slave
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // killed when the test's context ends
	return &terminal{t: t, master: master}
}

func (term *terminal) press(keys string) {
	term.t.Helper()
	if _, err := term.master.WriteString(keys); err != nil {
		term.t.Fatal(err)
	}
}

// until returns the output up to the end of the next match of pattern. With an empty
// pattern, it returns all output until the program ends.
func (term *terminal) until(pattern string) string {
	term.t.Helper()
	if err := term.master.SetReadDeadline(time.Now().Add(testwait.HangGuard)); err != nil {
		term.t.Fatal(err)
	}
	for buffer := make([]byte, 4096); ; {
		if at := regexp.MustCompile(pattern).FindStringIndex(term.unread); at != nil && pattern != "" {
			defer func() { term.unread = term.unread[at[1]:] }()
			return term.unread[:at[1]]
		}
		n, err := term.master.Read(buffer)
		if pattern == "" && errors.Is(err, syscall.EIO) {
			return term.unread
		}
		if err != nil {
			term.t.Fatalf("got %q, %v, want %q", term.unread, err, pattern)
		}
		term.unread += string(buffer[:n])
	}
}

// screen returns what a terminal shows after output, in which a carriage return starts
// to overwrite the line.
func screen(output string) string {
	lines := strings.Split(output, "\n")
	for i, line := range lines {
		shown := ""
		for part := range strings.SplitSeq(line, "\r") {
			shown = part + shown[min(len(part), len(shown)):]
		}
		lines[i] = strings.TrimRight(shown, " ")
	}
	return strings.Join(lines, "\n")
}

// gate returns the URL of a proxy for a node that holds requests to paths with the given
// prefix until open is called.
func gate(t *testing.T, node, prefix string) (url string, open func()) {
	t.Helper()
	opened := make(chan struct{})
	return serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, prefix) {
			select {
			case <-opened:
			case <-t.Context().Done():
			}
		}
		http.Redirect(w, r, node+r.URL.Path, http.StatusTemporaryRedirect)
	}), func() { close(opened) }
}

func TestConformanceProgress(t *testing.T) {
	t.Parallel()
	held, open := gate(t, gatewaytest.Start(t).URL(), "/")
	args := []string{"conformance", "--whip", held + "/whip/{room}", "--only", "WHIP-POST-01,WHEP-POST-01"}
	term := startOnTerminal(t, mainProcess(t, args...), 80)
	output := term.until(`\] 0 of 2 checks done, 0 failed`)
	open()
	if shown := screen(output + term.until("")); strings.Contains(shown, "checks done") || !strings.Contains(shown, "WHEP-POST-01") {
		t.Errorf("the terminal shows %q, want the report alone", shown)
	}
	if r := sluice(t, args...); r.stderr != "" {
		t.Errorf("without a terminal: got %q on stderr", r.stderr)
	}
}

func TestPasswordFromStdin(t *testing.T) {
	t.Parallel()
	n := gatewaytest.Start(t)
	create := func(room string) *exec.Cmd {
		return mainProcess(t, "rooms", "create", room, "--url", n.URL(), "--password-file", "-")
	}
	piped := create("piped")
	piped.Stdin, piped.Stdout = strings.NewReader("open sesame\n"), io.Discard
	if err := piped.Run(); err != nil {
		t.Fatal(err)
	}
	for room, keys := range map[string]string{"typed": "open sesamx\x7fe\r", "canceled": "open\x03"} {
		term := startOnTerminal(t, create(room), 80)
		term.until("Password: ")
		term.press(keys)
		if output := term.until(""); strings.Contains(output, "open ses") || strings.Contains(output, "interrupted") != (room == "canceled") {
			t.Errorf("%s: the terminal shows %q", room, output)
		}
	}
	for _, room := range []string{"piped", "typed"} {
		if status := joinStatus(t, n, room, "password", "open sesame"); status != http.StatusCreated {
			t.Errorf("%s: join: got %d, want 201", room, status)
		}
	}
	roomsOf(t, n.URL())("show canceled").expect(t, 1)
}

// checkCompletion types command lines into an interactive shell, which setup prepares,
// and checks what the Tab key makes of them.
func checkCompletion(t *testing.T, setup string, shell ...string) {
	t.Helper()
	dir := t.TempDir()
	self, err := os.Executable()
	if err := errors.Join(err, os.Symlink(self, filepath.Join(dir, "sluice")), os.Mkdir(filepath.Join(dir, "my-data"), 0o700),
		os.WriteFile(filepath.Join(dir, "my settings.yaml"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), testenv.Tool(t, shell[0]), shell[1:]...)
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir, "TERM=xterm", "LANG=C.UTF-8", "TEST_RUN_MAIN=1", "GORACE=atexit_sleep_ms=0"}
	term := startOnTerminal(t, cmd, 200)
	// Ctrl-A moves to the start of the line, to print the words instead of running them.
	const printWords = "\x01printf '<%s>' "
	term.press(setup + "\rready" + printWords + "\r")
	term.until("<ready>")
	for typed, want := range map[string]string{
		"confo\t":                           "<conformance>",
		"rooms inv\trev\t":                  "<rooms><invite><revoke>",
		"--http :80 --log-l\tw\t":           "<--http><:80><--log-level><warn>",
		"--relay=al\t":                      "<--relay=always>",
		"rooms create --guests publish,s\t": "<rooms><create><--guests><publish,subscribe>",
		"config check my\\ \t":              "<config><check><my settings.yaml>",
		"--config=my\\ s\t":                 "<--config=my settings.yaml>",
		"--data my\tx":                      "<--data><my-data/x>",
		"--node my-\t":                      "<--node><my->",
	} {
		term.press("sluice " + typed + " end" + printWords + "\r")
		output := term.until("<end>")
		if !strings.HasSuffix(output, "<sluice>"+want+"<end>") {
			t.Errorf("%q: got %q, want %s", typed, output, want)
		}
	}
}
