package doctor

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// TestMemoryLimit uses fake kernel files, because only root can create control groups.
func TestMemoryLimit(t *testing.T) {
	const machine = "MemTotal:        8000000 kB\nMemFree:         1000 kB\n"
	for _, tc := range []struct {
		name, own string
		files     map[string]string
		want      uint64
		by        string
	}{
		{"none", "", nil, 8000000 << 10, "the machine"},
		{"version 2", "0::/system.slice/sluice.service\n", map[string]string{
			"system.slice/sluice.service/memory.max": "max\n", "system.slice/memory.max": "134217728\n",
		}, 128 << 20, "the control group"},
		{"version 1 in a container", "5:cpu,cpuacct:/docker/1\n4:memory:/docker/1\n", map[string]string{"memory/memory.limit_in_bytes": "209715200\n"}, 200 << 20, "the control group"},
		{"version 1 without a limit", "4:memory:/\n", map[string]string{"memory/memory.limit_in_bytes": "9223372036854771712\n"}, 8000000 << 10, "the machine"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			proc, groups := t.TempDir(), t.TempDir()
			write(t, proc, "meminfo", machine)
			if tc.own != "" {
				write(t, proc, "self/cgroup", tc.own)
			}
			for name, text := range tc.files {
				write(t, groups, name, text)
			}
			if got, by, err := memoryLimit(proc, groups); got != tc.want || by != tc.by || err != nil {
				t.Errorf("got %d by %s, %v; want %d by %s", got, by, err, tc.want, tc.by)
			}
		})
	}
	if _, _, err := memoryLimit(t.TempDir(), ""); err == nil {
		t.Error("no error without /proc")
	}
}

func write(t *testing.T, dir, name, text string) {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestServersOf(t *testing.T) {
	h := http.Header{"Link": {
		`<stun:stun.example:3478>; rel="ice-server"`,
		`<turn:turn.example?transport=udp>; rel=ice-server; username="u;,\"x"; credential=c ,<https://other.example/b>;rel="one TWO"`,
		`<turns:turn.example:443?transport=tcp>; Credential="a=b"; username="1:x"; credential-type="password"; rel="x ice-server"`,
		`<turn:no.example>; rel="other"`, `none`, `<`, "",
	}}
	want := []Server{{URI: "stun:stun.example:3478"}, {"turn:turn.example?transport=udp", `u;,"x`, "c"}, {"turns:turn.example:443?transport=tcp", "1:x", "a=b"}}
	if got := serversOf(h); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	for range 100 {
		h.Add("Link", `<stun:many.example>; rel="ice-server"`)
	}
	if got := len(serversOf(h)); got != maxServers {
		t.Errorf("got %d servers, want %d", got, maxServers)
	}
}

func TestReadCandidates(t *testing.T) {
	p := new(probe)
	p.readCandidates("v=0\r\n" +
		"a=candidate:1 1 udp 2130706431 198.51.100.7 8189 typ host\r\n" +
		"a=candidate:1 1 UDP 2130706431 198.51.100.7 8189 typ host\r\n" + // a duplicate, as in each media section
		"a=candidate:1 2 udp 2130706431 198.51.100.7 8190 typ host\r\n" + // RTCP
		"a=candidate:2 1 tcp 1671430143 2001:db8::7 8189 typ host tcptype passive\r\n" +
		"a=candidate:3 1 tcp 1671430143 198.51.100.7 9 typ host tcptype active\r\n" +
		"a=candidate:4 1 udp 1 x.local 8189 typ host\r\na=candidate:5 1 udp 1 198.51.100.7 99999 typ host\r\na=candidate:\r\n")
	if len(p.udp) != 1 || p.udp[0].String() != "198.51.100.7:8189" || len(p.tcp) != 1 || p.tcp[0].String() != "[2001:db8::7]:8189" {
		t.Errorf("got %v and %v", p.udp, p.tcp)
	}
}

// FuzzAnswer checks that no answer or Link header causes a panic or unbounded work.
func FuzzAnswer(f *testing.F) {
	f.Add("a=ice-ufrag:x\r\na=candidate:1 1 udp 1 127.0.0.1 1 typ host\r\n", `<turn:a>; rel="ice-server"; username="b"`)
	f.Fuzz(func(t *testing.T, sdp, link string) {
		p := new(probe)
		p.readCandidates(sdp)
		attribute(sdp, "ice-ufrag")
		if len(p.udp)+len(p.tcp) > maxCandidates {
			t.Errorf("%d candidates", len(p.udp)+len(p.tcp))
		}
		for _, s := range serversOf(http.Header{"Link": {link}}) {
			if at, err := parseServer(s.URI); err == nil && at.transport == "" {
				t.Errorf("%q has no transport", s.URI)
			}
		}
	})
}
