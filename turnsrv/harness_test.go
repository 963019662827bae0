package turnsrv_test

import (
	"bytes"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/pion/stun/v4"

	"github.com/sluicemedia/sluice/internal/test/sim"
	"github.com/sluicemedia/sluice/internal/test/testlog"
	"github.com/sluicemedia/sluice/internal/test/testwait"
	"github.com/sluicemedia/sluice/turnsrv"
)

const (
	realm   = "sluice"
	timeout = testwait.HangGuard
	session = "node.abcdefgh"
)

// media is a fake in-process media server that echoes everything.
type media struct {
	mu       sync.Mutex // guards what follows
	peers    []turnsrv.Peer
	received int
	open     int
}

func (m *media) Open(p turnsrv.Peer) turnsrv.Way {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.peers = append(m.peers, p)
	m.open++
	return &path{m, p}
}

type path struct {
	m    *media
	peer turnsrv.Peer
}

func (w *path) Receive(b []byte) {
	w.m.mu.Lock()
	w.m.received++
	w.m.mu.Unlock()
	w.peer.Writer.WriteDatagram(b)
}

func (w *path) Close() {
	w.m.mu.Lock()
	defer w.m.mu.Unlock()
	w.m.open--
}

// first returns the peer of the first path that was opened.
func (m *media) first() turnsrv.Peer {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.peers[0]
}

func (m *media) count() (received, open int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.received, m.open
}

// node is a server on loopback.
type node struct {
	*turnsrv.Server
	media    media
	own      netip.AddrPort
	udp, tcp net.Addr
	key      turnsrv.Key
}

func newKey(id string) turnsrv.Key {
	return turnsrv.Key{ID: id, Secret: []byte("secret of " + id + ", 32 bytes at least")}
}

// start runs a server until the test ends. Options change its configuration.
func start(tb testing.TB, options ...func(*turnsrv.Config)) *node {
	tb.Helper()
	n := &node{own: netip.MustParseAddrPort("127.0.0.1:8189"), key: newKey("K1")}
	env := sim.NodeEnv(tb)
	packets, err := env.ListenUDP("udp", netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		tb.Fatal(err)
	}
	listener, err := env.ListenTCP("127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	n.udp, n.tcp = packets.LocalAddr(), listener.Addr()
	cfg := turnsrv.Config{
		Packets: []net.PacketConn{packets}, Listeners: []net.Listener{listener}, Env: env,
		Keys: func() []turnsrv.Key { return []turnsrv.Key{n.key} }, Media: []netip.AddrPort{n.own}, Open: n.media.Open,
		Relayed: []netip.Addr{netip.MustParseAddr("127.0.0.1")}, Bind: netip.MustParseAddr("127.0.0.1"),
		Ports: turnsrv.Ports{First: 30000, Last: 60000}, Limits: turnsrv.DefaultLimits(),
		Log: slog.New(slog.NewTextHandler(testlog.Output(tb), &slog.HandlerOptions{Level: slog.LevelDebug})),
	}
	for _, o := range options {
		o(&cfg)
	}
	n.Server, err = turnsrv.New(cfg)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := n.Close(); err != nil {
			tb.Error(err)
		}
	})
	return n
}

// client is a hand-written STUN and TURN client that can send invalid messages.
type client struct {
	tb             testing.TB
	conn           net.Conn
	name, password string
	nonce          stun.Nonce
}

func dial(tb testing.TB, to net.Addr, name, password string) *client {
	tb.Helper()
	c, err := sim.ClientEnv(tb).Dialer(&net.Dialer{})(tb.Context(), to.Network(), to.String())
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() {
		if err := c.Close(); err != nil && !errors.Is(err, net.ErrClosed) {
			tb.Error(err)
		}
	})
	return &client{tb: tb, conn: c, name: name, password: password}
}

// login is dial with valid credentials.
func (n *node) login(tb testing.TB, to net.Addr, subject string) *client {
	tb.Helper()
	name, password := n.key.Login(subject, time.Now().Add(time.Hour))
	return dial(tb, to, name, password)
}

func (c *client) send(b []byte) {
	c.tb.Helper()
	if _, err := c.conn.Write(b); err != nil {
		c.tb.Fatal(err)
	}
}

// read returns the next message, or nil if none arrives within limit.
func (c *client) read(limit time.Duration) []byte {
	c.tb.Helper()
	if err := c.conn.SetReadDeadline(time.Now().Add(limit)); err != nil {
		c.tb.Fatal(err)
	}
	b := make([]byte, 4096)
	n, err := c.conn.Read(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil
	}
	if err != nil {
		c.tb.Fatal(err)
	}
	return b[:n]
}

// roundTrip sends a request and returns its response. It signs the request if the
// client has a name.
func (c *client) roundTrip(method stun.Method, attributes ...stun.Setter) *stun.Message {
	c.tb.Helper()
	all := []stun.Setter{stun.TransactionID, stun.NewType(method, stun.ClassRequest)}
	all = append(all, attributes...)
	if c.name != "" {
		all = append(all, stun.NewUsername(c.name), stun.NewRealm(realm), c.nonce, stun.NewLongTermIntegrity(c.name, realm, c.password))
	}
	m, err := stun.Build(all...)
	if err != nil {
		c.tb.Fatal(err)
	}
	c.send(m.Raw)
	for {
		response := &stun.Message{Raw: c.read(timeout)}
		if response.Raw == nil {
			c.tb.Fatalf("no response to %s", m.Type)
		}
		if err := response.Decode(); err == nil && response.TransactionID == m.TransactionID {
			return response
		}
	}
}

// fetchNonce obtains a nonce with an unauthenticated request.
func (c *client) fetchNonce() {
	c.tb.Helper()
	name := c.name
	c.name = ""
	response := c.roundTrip(stun.MethodAllocate, udp)
	c.name = name
	if got := codeOf(response); got != stun.CodeUnauthorized {
		c.tb.Fatalf("got %d without credentials, want 401", got)
	}
	if err := c.nonce.GetFrom(response); err != nil {
		c.tb.Fatal(err)
	}
}

// allocate creates an allocation or fails the test.
func (c *client) allocate() *stun.Message {
	c.tb.Helper()
	c.fetchNonce()
	response := c.roundTrip(stun.MethodAllocate, udp)
	if code := codeOf(response); code != 0 {
		c.tb.Fatalf("no allocation: %d", code)
	}
	return response
}

// codeOf returns the error code of a response, or 0 for success.
func codeOf(m *stun.Message) stun.ErrorCode {
	var code stun.ErrorCodeAttribute
	switch {
	case m.Type.Class == stun.ClassSuccessResponse:
		return 0
	case code.GetFrom(m) != nil:
		return -1 // an error response without a code
	default:
		return code.Code
	}
}

var udp = attribute{stun.AttrRequestedTransport, []byte{17, 0, 0, 0}}

// attribute is a raw STUN attribute.
type attribute struct {
	kind  stun.AttrType
	value []byte
}

func (a attribute) AddTo(m *stun.Message) error {
	m.Add(a.kind, a.value)
	return nil
}

// peer is an XOR-PEER-ADDRESS that keeps IPv4-mapped addresses in IPv6 form.
type peer netip.AddrPort

func (p peer) AddTo(m *stun.Message) error {
	a := netip.AddrPort(p)
	family := byte(1)
	if a.Addr().Is6() {
		family = 2
	}
	ip := a.Addr().AsSlice()
	key := append([]byte{0x21, 0x12, 0xA4, 0x42}, m.TransactionID[:]...)
	for i := range ip {
		ip[i] ^= key[i]
	}
	port := a.Port() ^ 0x2112
	m.Add(stun.AttrXORPeerAddress, append([]byte{0, family, byte(port >> 8), byte(port)}, ip...))
	return nil
}

func channel(number uint16) attribute {
	return attribute{stun.AttrChannelNumber, []byte{byte(number >> 8), byte(number), 0, 0}}
}

func channelData(number uint16, text string) []byte {
	b := append([]byte{byte(number >> 8), byte(number), 0, byte(len(text))}, text...)
	return append(b, make([]byte, -len(b)&3)...)
}

func indication(tb testing.TB, to netip.AddrPort, text string) []byte {
	tb.Helper()
	m, err := stun.Build(stun.TransactionID, stun.NewType(stun.MethodSend, stun.ClassIndication), peer(to), attribute{stun.AttrData, []byte(text)})
	if err != nil {
		tb.Fatal(err)
	}
	return m.Raw
}

func wantData(tb testing.TB, c *client, want []byte) {
	tb.Helper()
	got := c.read(timeout)
	if got == nil || !bytes.HasPrefix(want, got) && !bytes.Equal(got, want) {
		tb.Fatalf("got %x, want %x", got, want)
	}
}
