package doctor_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/sluicemedia/sluice/gateway/internal/doctor"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// nodeEnv holds the JSON of the Node that a child process of [examineIsolated]
// examines.
const nodeEnv = "SLUICE_TEST_EXAMINED"

func TestMain(m *testing.M) {
	if text := os.Getenv(nodeEnv); text != "" {
		var n doctor.Node
		if err := json.Unmarshal([]byte(text), &n); err != nil {
			panic(err)
		}
		if err := doctor.Examine(context.Background(), n).WriteJSON(os.Stdout); err != nil {
			panic(err)
		}
		return
	}
	goleak.VerifyTestMain(m)
}

// healthy returns a valid, loopback-only node.
func healthy(t *testing.T) doctor.Node {
	t.Helper()
	return doctor.Node{
		Ports:     []doctor.Port{{Setting: "http", Network: "tcp", Address: "127.0.0.1:0"}, {Setting: "media", Network: "udp", Address: "127.0.0.1:0"}},
		Addresses: addresses("127.0.0.1"), Data: t.TempDir(), Buffer: 64 << 10,
	}
}

// examineIsolated examines a node in a child process with its own network and mount
// namespaces, which the shell command setup prepares.
func examineIsolated(t *testing.T, setup string, n doctor.Node) *doctor.Report {
	t.Helper()
	text, err := json.Marshal(n)
	if err != nil {
		t.Fatal(err)
	}
	r := new(doctor.Report)
	if err := json.Unmarshal(runIsolated(t, setup, nodeEnv+"="+string(text)), r); err != nil {
		t.Fatal(err)
	}
	return r
}

// runIsolated runs the test binary in new namespaces after setup, and returns its
// output.
func runIsolated(t *testing.T, setup, environment string, args ...string) []byte {
	t.Helper()
	testenv.Need(t, testenv.UserNS)
	for _, tool := range []string{"ip", "nft", "mount", "prlimit", "setpriv"} {
		if tool == "ip" || strings.Contains(setup, tool+" ") {
			testenv.Tool(t, tool)
		}
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	script := "set -e; ip link set lo up; " + setup + ` "$0" "$@"`
	cmd := exec.CommandContext(t.Context(), "unshare", append([]string{"--user", "--map-root-user", "--mount", "--net", "sh", "-c", script, self}, args...)...)
	cmd.Env = append(os.Environ(), "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin", environment)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%q: %v\n%s%s", setup, err, out, stderr.String())
	}
	return out
}

// resultsOf returns the results of one check.
func resultsOf(r *doctor.Report, id string) []doctor.Result {
	return slices.DeleteFunc(slices.Clone(r.Results), func(c doctor.Result) bool { return c.ID != id })
}

// expect asserts that a result of the check has the verdict and contains the given
// finding and remedy.
func expect(t *testing.T, r *doctor.Report, id string, verdict doctor.Verdict, seen, remedy string) {
	t.Helper()
	for _, c := range resultsOf(r, id) {
		if c.Verdict == verdict && strings.Contains(c.Target+": "+c.Seen, seen) && strings.Contains(c.Remedy, remedy) {
			return
		}
	}
	var text strings.Builder
	if err := r.WriteText(&text); err != nil {
		t.Error(err)
	}
	t.Errorf("want %s to be %q with %q, and the remedy %q; got\n%s", id, verdict, seen, remedy, text.String())
}

// expectOnly asserts that no other check has a fault or warning, and that every result
// but OK has a remedy.
func expectOnly(t *testing.T, r *doctor.Report, ids ...string) {
	t.Helper()
	if _, err := exec.LookPath("ffmpeg"); err != nil { // the warning is then correct
		ids = append(ids, "ffmpeg")
	}
	for _, c := range r.Results {
		if (c.Verdict == doctor.Fault || c.Verdict == doctor.Warning) && !slices.Contains(ids, c.ID) {
			t.Errorf("%s: %s (%s)", c.ID, c.Seen, c.Verdict)
		}
		if c.Verdict != doctor.OK && c.Remedy == "" {
			t.Errorf("%s is %q and has no remedy: %s", c.ID, c.Verdict, c.Seen)
		}
	}
}

// authority is a test CA.
type authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	dir  string
	file string // path of the CA certificate
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	a := &authority{dir: t.TempDir()}
	a.file, _ = a.issue(t, "authority", func(c *x509.Certificate) {
		c.IsCA, c.BasicConstraintsValid, c.KeyUsage = true, true, x509.KeyUsageCertSign
	})
	return a
}

// issue writes a currently valid certificate for localhost, modified by change, and its
// key. It returns their paths.
func (a *authority) issue(t *testing.T, name string, change func(*x509.Certificate)) (cert, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-48 * time.Hour), NotAfter: time.Now().Add(60 * 24 * time.Hour),
		DNSNames: []string{"localhost"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	change(c)
	parent, signer := a.cert, a.key
	if parent == nil {
		parent, signer = c, private
	}
	der, err := x509.CreateCertificate(rand.Reader, c, parent, private.Public(), signer)
	if err != nil {
		t.Fatal(err)
	}
	if a.cert == nil {
		a.cert, err = x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		a.key = private
	}
	text, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return a.write(t, name+".crt", "CERTIFICATE", der), a.write(t, name+".key", "PRIVATE KEY", text)
}

func (a *authority) write(t *testing.T, name, kind string, der []byte) string {
	t.Helper()
	path := filepath.Join(a.dir, name)
	if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
