package conformance

import (
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pion/stun/v4"
)

// turnServer is a TURN server from a Link header.
type turnServer struct {
	uri, transport, host, port string
	username, credential       string
}

// turnServers returns the TURN servers in a 201 response. It skips the check if there
// are none.
func (t *T) turnServers() []turnServer {
	_, created := t.iceServers()
	var list []turnServer
	for _, l := range created.linksOf(relICE) {
		if s, ok := parseTURN(l.Target); ok {
			s.username, s.credential = l.Params["username"], l.Params["credential"]
			list = append(list, s)
		}
	}
	if len(list) == 0 {
		t.Skipf("the server lists no TURN servers")
	}
	return list
}

// parseTURN parses a TURN URI (RFC 7065).
func parseTURN(uri string) (s turnServer, ok bool) {
	s = turnServer{uri: uri, transport: "udp", port: "3478"}
	rest, secure := strings.CutPrefix(uri, "turns:")
	if secure {
		s.transport, s.port = "tls", "5349"
	} else if rest, ok = strings.CutPrefix(uri, "turn:"); !ok {
		return s, false
	}
	at, query, _ := strings.Cut(rest, "?")
	if query == "transport=tcp" && !secure {
		s.transport = "tcp"
	}
	if host, port, err := net.SplitHostPort(at); err == nil {
		s.host, s.port = host, port
	} else {
		s.host = strings.Trim(at, "[]")
	}
	return s, s.host != ""
}

// turnClient sends requests to one TURN server from one local port.
type turnClient struct {
	t            *T
	server       turnServer
	conn         net.Conn
	realm, nonce string
}

const (
	turnTries = 6
	turnWait  = 500 * time.Millisecond // per attempt over UDP; TCP has one attempt of turnTries times this
)

// dialTURN connects to s from a new local port.
func (t *T) dialTURN(s turnServer) *turnClient {
	c, err := t.tryTURN(s)
	if err != nil {
		t.Fatalf("expected to reach %s, got %v", s.uri, err)
	}
	return c
}

func (t *T) tryTURN(s turnServer) (*turnClient, error) {
	network := "tcp"
	if s.transport == "udp" {
		network = "udp"
	}
	conn, err := (&net.Dialer{Timeout: turnTries * turnWait}).DialContext(t.Context(), network, net.JoinHostPort(s.host, s.port))
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { _ = conn.Close() }) // the server releases the allocation itself
	if s.transport == "tls" {
		conn = tls.Client(conn, &tls.Config{ServerName: s.host, InsecureSkipVerify: t.suite.target.Insecure}) //nolint:gosec // opt-in through Target.Insecure
	}
	return &turnClient{t: t, server: s, conn: conn}, nil
}

// roundTrip sends a request and returns the response, or nil if there is none.
func (c *turnClient) roundTrip(method stun.Method, attributes ...stun.Setter) *stun.Message {
	m, err := stun.Build(append([]stun.Setter{stun.TransactionID, stun.NewType(method, stun.ClassRequest)}, attributes...)...)
	if err != nil {
		c.t.Fatalf("build TURN request: %v", err)
	}
	tries, wait := turnTries, turnWait
	if c.server.transport != "udp" {
		tries, wait = 1, turnTries*turnWait
	}
	for range tries {
		if _, err := c.conn.Write(m.Raw); err != nil {
			return nil
		}
		for limit := time.Now().Add(wait); ; {
			_ = c.conn.SetReadDeadline(limit) // Read reports the same error
			resp, err := c.read()
			if err != nil {
				break
			}
			if resp.TransactionID == m.TransactionID {
				return resp
			}
		}
	}
	return nil
}

// read reads one STUN message. Over TCP, messages are framed by their length field (RFC
// 8656 section 3.1).
func (c *turnClient) read() (*stun.Message, error) {
	b := make([]byte, 1<<16)
	if c.server.transport == "udp" {
		n, err := c.conn.Read(b)
		if err != nil {
			return nil, err
		}
		b = b[:n]
	} else {
		if _, err := io.ReadFull(c.conn, b[:20]); err != nil {
			return nil, err
		}
		n := 20 + int(binary.BigEndian.Uint16(b[2:]))
		if n > len(b) {
			return nil, io.ErrUnexpectedEOF
		}
		b = b[:n]
		if _, err := io.ReadFull(c.conn, b[20:]); err != nil {
			return nil, err
		}
	}
	m := &stun.Message{Raw: b}
	return m, m.Decode()
}

// signed is like roundTrip but adds long-term credentials. It first fetches the realm
// and nonce if necessary.
func (c *turnClient) signed(method stun.Method, attributes ...stun.Setter) *stun.Message {
	if c.nonce == "" {
		c.challenge()
	}
	s := &c.server
	return c.roundTrip(method, append(slices.Clip(attributes),
		stun.NewUsername(s.username), stun.NewRealm(c.realm), stun.NewNonce(c.nonce),
		stun.NewLongTermIntegrity(s.username, c.realm, s.credential))...)
}

// challenge sends an Allocate request without credentials to obtain the realm and
// nonce.
func (c *turnClient) challenge() *stun.Message {
	m := c.roundTrip(stun.MethodAllocate, overUDP)
	c.storeNonce(m)
	return m
}

// storeNonce stores the realm and nonce of a response.
func (c *turnClient) storeNonce(m *stun.Message) {
	var realm stun.Realm
	var nonce stun.Nonce
	if m != nil && realm.GetFrom(m) == nil && nonce.GetFrom(m) == nil {
		c.realm, c.nonce = realm.String(), nonce.String()
	}
}

// allocate creates an allocation and returns the response. It ends the check on
// failure.
func (c *turnClient) allocate() *stun.Message {
	m := c.signed(stun.MethodAllocate, overUDP)
	if got := codeOf(m); got != 0 {
		c.t.Fatalf("expected an allocation from %s with the credentials of the 201, got %s", c.server.uri, codeName(got))
	}
	return m
}

// overUDP is REQUESTED-TRANSPORT (RFC 8656 section 18.8).
var overUDP = transportAttribute(17)

func transportAttribute(protocol byte) stun.Setter {
	return stun.RawAttribute{Type: stun.AttrRequestedTransport, Value: []byte{protocol, 0, 0, 0}}
}

func lifetimeAttribute(seconds uint32) stun.Setter {
	return stun.RawAttribute{Type: stun.AttrLifetime, Value: binary.BigEndian.AppendUint32(nil, seconds)}
}

func channelAttribute(number uint16) stun.Setter {
	return stun.RawAttribute{Type: stun.AttrChannelNumber, Value: binary.BigEndian.AppendUint32(nil, uint32(number)<<16)}
}

// peerAttribute is XOR-PEER-ADDRESS.
type peerAttribute netip.AddrPort

// AddTo implements stun.Setter.
func (p peerAttribute) AddTo(m *stun.Message) error {
	at := netip.AddrPort(p)
	return stun.XORMappedAddress{IP: at.Addr().AsSlice(), Port: int(at.Port())}.AddToAs(m, stun.AttrXORPeerAddress)
}

// noResponse is the code that codeOf returns for a missing or malformed response.
const noResponse = -1

// codeOf returns the error code of a response, or 0 for success.
func codeOf(m *stun.Message) int {
	if m == nil {
		return noResponse
	}
	if m.Type.Class == stun.ClassSuccessResponse {
		return 0
	}
	var code stun.ErrorCodeAttribute
	if code.GetFrom(m) != nil {
		return noResponse
	}
	return int(code.Code)
}
