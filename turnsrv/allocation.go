package turnsrv

import (
	"errors"
	"net"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicemedia/sluice/internal/base/fairshare"
	"github.com/sluicemedia/sluice/internal/base/memory"
	"github.com/sluicemedia/sluice/internal/base/udp"
)

// allocation relays data between a client and its peers. pion sees it as the relay
// socket: it never yields data, and pion closes it when the allocation ends.
type allocation struct {
	server  *Server
	conn    *packetConn
	client  netip.AddrPort
	local   netip.Addr // the address that the client sends to; zero if the socket has only one
	relayed netip.AddrPort
	account account
	memory  *memory.Account
	name    string // username
	key     []byte // MESSAGE-INTEGRITY key; valid for the allocation's lifetime
	rate    rateLimiter
	active  atomic.Int64 // when the client last sent data to another node, as Server.now

	once          sync.Once
	closed        chan struct{}
	deletedByPion atomic.Bool // pion has deleted the allocation and called Close

	mu     sync.RWMutex // guards the rest; only the packetConn's goroutine adds peers
	hosts  map[netip.Addr]bool
	peers  map[netip.AddrPort]*peer
	bound  []*peer   // the peers that have a channel
	socket *udp.Conn // to other nodes; nil until first needed
	ended  bool
}

// allocationSize estimates the bytes of an allocation's goroutine, timers and maps.
const allocationSize = 12 << 10

// charge opens the allocation's account, and reports whether the ledger admits it. One that belongs to
// a live session was admitted with that.
func (a *allocation) charge() bool {
	owner := memory.Owner{Holder: fairshare.Holder{Subnet: fairshare.Subnet(a.client.Addr())}}
	a.memory = a.server.cfg.Memory.Open(owner, memory.Sessions)
	a.memory.Set(allocationSize)
	return a.account.live || a.memory.Check() == nil
}

// drop ends the allocation, and closes its TCP or TLS connection.
func (a *allocation) drop() {
	a.end()
	a.conn.transport.closeAfterFlush()
}

// peer is a media address that the client sends to.
type peer struct {
	a       *allocation
	address netip.AddrPort
	channel atomic.Uint32 // channel number, or 0
	allowed atomic.Bool   // a permission covers the address
	path    Way           // in-memory path to local media; nil if the socket is used
}

// setPermission mirrors the creation or deletion of a permission in pion.
func (a *allocation) setPermission(host netip.Addr, allowed bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.ended:
		return
	case allowed:
		a.hosts[host] = true
	default:
		delete(a.hosts, host)
	}
	for _, p := range a.peers {
		if p.address.Addr() == host {
			p.allowed.Store(allowed)
		}
	}
}

// bind mirrors a channel binding in pion. A number of 0 removes the binding.
func (a *allocation) bind(address netip.AddrPort, number uint16) {
	p, _, _ := a.lookup(address)
	if p == nil && number != 0 {
		p = a.peer(address)
	}
	if p == nil {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	p.channel.Store(uint32(number))
	a.bound = slices.DeleteFunc(a.bound, func(q *peer) bool { return q == p })
	if number != 0 {
		a.bound = append(a.bound, p)
	}
}

// lookup returns the peer at address, if any, and reports whether its host has a
// permission and whether the allocation has ended.
func (a *allocation) lookup(address netip.AddrPort) (p *peer, permitted, ended bool) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.peers[address], a.hosts[address.Addr()], a.ended
}

// pathAddresses returns the addresses of the peers that have an in-memory path.
func (a *allocation) pathAddresses() (list []netip.AddrPort) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	for address, p := range a.peers {
		if p.path != nil {
			list = append(list, address)
		}
	}
	return list
}

// peer returns the peer for a media address, opening a path to it if necessary. It
// returns nil if the address cannot be reached. Only the packetConn's goroutine may
// open a path.
func (a *allocation) peer(address netip.AddrPort) *peer {
	p, permitted, ended := a.lookup(address)
	if p != nil || ended {
		return p
	}
	p = &peer{a: a, address: address}
	p.allowed.Store(permitted)
	switch t := a.server.targets.Load(); {
	case t.own[address] && a.server.cfg.Open != nil:
		p.path = a.server.cfg.Open(Peer{Relayed: a.relayed, Writer: p, Ended: a.end})
	case t.has(address):
		if err := a.openSocket(); err != nil {
			a.server.log.Warn("failed to open a relay socket to another node", "err", err)
			return nil
		}
	default:
		return nil
	}
	a.mu.Lock()
	ended = a.ended
	if !ended {
		a.peers[address] = p
	}
	a.mu.Unlock()
	if ended && p.path != nil { // the allocation ended meanwhile
		p.path.Close()
	}
	return p
}

// relayBuffer is the socket buffer toward other nodes, in bytes: enough for a large keyframe.
const relayBuffer = 1 << 20

// openSocket opens the socket to other nodes. It binds the relayed port if that is free
// on this machine, and otherwise tries other ports of the range.
func (a *allocation) openSocket() error {
	if a.socket != nil {
		return nil
	}
	bind := func(port uint16) (udp.Socket, error) {
		return a.server.cfg.Env.ListenUDP("udp", netip.AddrPortFrom(a.server.cfg.Bind, port))
	}
	plain, err := bind(a.relayed.Port())
	for try := 0; err != nil && try < 8; try++ {
		port, free := a.server.takePort()
		if !free {
			break
		}
		plain, err = bind(port)
		a.server.freePort(port) // an allocation that gets this port later fails to bind it and tries another
	}
	if err != nil {
		return err
	}
	_ = udp.SetBuffers(plain, relayBuffer) // the default size still works
	socket, err := udp.NewClientConn(plain)
	if err != nil {
		return errors.Join(err, plain.Close())
	}
	a.mu.Lock()
	ended := a.ended
	if !ended {
		a.socket = socket
		a.server.running.Go(func() { a.receive(socket) })
	}
	a.mu.Unlock()
	if ended {
		return errors.Join(net.ErrClosed, socket.Close())
	}
	return nil
}

// relayBatch is the maximum number of datagrams that one system call reads from other
// nodes. It is small because each allocation has its own buffers.
const relayBatch = 4

// receive forwards datagrams from other nodes to the client until the socket is closed.
func (a *allocation) receive(socket *udp.Conn) {
	forward := func(b []byte, from netip.AddrPort, _ netip.Addr) bool {
		a.mu.RLock()
		p := a.peers[from]
		a.mu.RUnlock()
		if p == nil {
			a.server.count.refused[RefusedStranger].Add(1)
		} else {
			p.WriteDatagram(b)
		}
		return true
	}
	for reader := udp.NewReader(socket, relayBatch); ; {
		if err := reader.Read(forward); errors.Is(err, net.ErrClosed) { // others are ICMP errors for earlier sends
			return
		}
	}
}

// onChannel relays a ChannelData message from the client.
func (a *allocation) onChannel(number uint16, data []byte) {
	a.mu.RLock()
	i := slices.IndexFunc(a.bound, func(p *peer) bool { return p.channel.Load() == uint32(number) })
	var p *peer
	if i >= 0 {
		p = a.bound[i]
	}
	a.mu.RUnlock()
	if p == nil {
		a.server.count.refused[RefusedChannel].Add(1)
		return
	}
	p.send(data)
}

// onSend relays a Send indication.
func (a *allocation) onSend(address netip.AddrPort, data []byte) {
	p, permitted, _ := a.lookup(address)
	if p == nil && permitted && a.server.targets.Load().has(address) {
		p = a.peer(address)
	}
	if p == nil || !p.allowed.Load() {
		a.server.count.refused[RefusedPeer].Add(1)
		return
	}
	p.send(data)
}

// allowBytes reports whether n more bytes are within the allocation's rate limit, and
// charges them if so.
func (a *allocation) allowBytes(n int) bool {
	cost := time.Duration(int64(n+40) * int64(time.Second) / a.server.cfg.Limits.Bytes) // 40 bytes for headers
	if !a.rate.take(a.server.now(), cost) {
		a.server.count.refused[RefusedRate].Add(1)
		return false
	}
	return true
}

// send relays data from the client to the peer.
func (p *peer) send(data []byte) {
	s := p.a.server
	if len(data) > maxPayload || !p.a.allowBytes(len(data)) {
		return
	}
	if p.path != nil {
		p.path.Receive(data)
	} else {
		p.a.active.Store(int64(s.now()))
		if !s.targets.Load().has(p.address) { // the node has left the cluster
			s.count.refused[RefusedPeer].Add(1)
			return
		}
		if err := p.a.socket.WriteDatagram(data, p.address, netip.Addr{}); err != nil {
			s.count.dropped.Add(1)
			return
		}
	}
	p.traffic().toPeers.add(len(data))
}

// WriteDatagram relays data from the peer to the client and reports whether it was
// sent. It is safe for concurrent use.
func (p *peer) WriteDatagram(data []byte) bool {
	s, number := p.a.server, uint16(p.channel.Load())
	if len(data) > maxPayload || number == 0 && !p.allowed.Load() {
		s.count.refused[RefusedPeer].Add(1)
		return false
	}
	if !p.a.allowBytes(len(data)) {
		return false
	}
	buffer := s.buffers.Get().(*[datagramBuffer]byte) //nolint:forcetypeassert // nothing else is in the pool
	defer s.buffers.Put(buffer)
	var n int
	if number != 0 {
		n = channelMessage(buffer[:], number, data, p.a.conn.transport.isStream())
	} else {
		n = dataMessage(buffer[:], p.address, data)
	}
	if !p.a.conn.transport.write(buffer[:n], p.a.client, p.a.local) {
		s.count.dropped.Add(1)
		return false
	}
	p.traffic().toClients.add(len(data))
	return true
}

// end releases the allocation. pion learns of it when ReadFrom returns.
func (a *allocation) end() {
	a.once.Do(func() {
		a.conn.removeAllocation(a)
		a.server.release(a)
		a.memory.Close()
		a.mu.Lock()
		a.ended = true
		peers, socket := a.peers, a.socket
		a.peers, a.bound, a.hosts = nil, nil, nil
		a.mu.Unlock()
		for _, p := range peers {
			if p.path != nil {
				p.path.Close()
			}
		}
		if socket != nil {
			_ = socket.Close() // there is no caller to report to
		}
		close(a.closed)
	})
}

// Close is called by pion after it has deleted the allocation.
func (a *allocation) Close() error {
	a.deletedByPion.Store(true)
	a.end()
	return nil
}

// ReadFrom blocks until the allocation ends. When it returns an error, pion deletes the
// allocation for the client's address, which may already be a new one. If pion has
// deleted this allocation itself, ReadFrom therefore exits pion's goroutine instead of
// returning.
func (a *allocation) ReadFrom([]byte) (int, net.Addr, error) {
	<-a.closed
	defer a.server.reading.Done()
	if a.deletedByPion.Load() {
		runtime.Goexit()
	}
	return 0, nil, net.ErrClosed
}

// WriteTo is never called, because Send indications and ChannelData bypass pion.
func (a *allocation) WriteTo([]byte, net.Addr) (int, error) { return 0, errors.ErrUnsupported }

// LocalAddr returns the relayed transport address.
func (a *allocation) LocalAddr() net.Addr { return net.UDPAddrFromAddrPort(a.relayed) }

// SetDeadline, SetReadDeadline and SetWriteDeadline are never called.
func (a *allocation) SetDeadline(time.Time) error      { return errors.ErrUnsupported }
func (a *allocation) SetReadDeadline(time.Time) error  { return errors.ErrUnsupported }
func (a *allocation) SetWriteDeadline(time.Time) error { return errors.ErrUnsupported }
