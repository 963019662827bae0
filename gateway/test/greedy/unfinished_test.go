//go:build e2e && linux && !race

package greedy_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

// input returns what connection i sends before it waits: the share of what the protocol's limits allow.
type input func(i, share int) []byte

// listenerWay is a listener that gets only unfinished input.
func listenerWay(name, setting, network string, needsTLS bool, in input) way {
	return way{
		name: name, setting: setting, network: network, tls: needsTLS, credentials: []credential{anonymous},
		drivers: map[stage]driver{handshake: sendUnfinished(in, false)},
	}
}

func httpWay(name string, secure bool) way {
	return way{
		name: name, setting: "http", network: "tcp", tls: secure,
		credentials: []credential{anonymous, guest, streamKey, tenant}, anonymousHandshake: true,
		drivers: map[stage]driver{handshake: sendUnfinished(unfinishedHTTP, secure), stalled: stallBodies, notReading: ignoreResponses},
	}
}

// sendUnfinished returns a driver that opens many connections to the way's listener. With TLS, every
// second one does not even finish that handshake.
func sendUnfinished(in input, secure bool) driver {
	return func(c *caller) {
		address := c.node.listenerOf(c.t, c.way).address()
		c.open(withinFileLimit(c.size.connections), func(ctx context.Context, i int) error {
			if secure && i%2 == 1 {
				return c.sendRaw(ctx, address, false, unfinishedTLS(i, c.size.inputShare))
			}
			if c.way.network == "udp" && i%workers == 0 {
				time.Sleep(time.Millisecond) // the kernel would drop a flood before the node saw it
			}
			return c.sendRaw(ctx, address, secure, in(i, c.size.inputShare))
		})
	}
}

// withinFileLimit lowers a number of connections to what this process can open.
func withinFileLimit(count int) int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil {
		return count
	}
	return int(min(uint64(count), limit.Cur*3/4))
}

// sendRaw opens a connection to the way's listener, sends data and keeps the connection open.
func (c *caller) sendRaw(ctx context.Context, address string, secure bool, data []byte, protocols ...string) (err error) {
	var conn net.Conn
	if secure {
		conn, err = c.owner.dialTLS(ctx, c.way.network, address, protocols...)
	} else {
		conn, err = c.owner.DialContext(ctx, c.way.network, address)
	}
	if err != nil {
		return err
	}
	c.keep(conn)
	if c.way.network == "udp" {
		data = data[:min(len(data), maxPayload)]
	}
	defer context.AfterFunc(ctx, func() { _ = conn.SetWriteDeadline(time.Now()) })() // it fails if conn is closed
	_, err = conn.Write(data)
	return err
}

// anyUnfinished is for a listener whose protocol is not known.
func anyUnfinished(i, share int) []byte {
	raw := func(_, share int) []byte { return padding()[:60_000/share] }
	inputs := []input{raw, unfinishedHTTP, unfinishedTLS, unfinishedRTMP, unfinishedRTSP, unfinishedSTUN, unfinishedICE}
	return inputs[i%len(inputs)](i, share)
}

// headerLines returns header lines of about the given size in all.
func headerLines(size int) string {
	var lines strings.Builder
	for i := 0; lines.Len() < size; i++ {
		fmt.Fprintf(&lines, "X-%d: %s\r\n", i, strings.Repeat("x", min(2000, size-lines.Len())))
	}
	return lines.String()
}

func unfinishedHTTP(_, share int) []byte {
	return []byte("GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n" + headerLines(15_000/share))
}

func unfinishedRTSP(_, share int) []byte {
	return []byte("DESCRIBE rtsp://127.0.0.1/acme-0 RTSP/1.0\r\nCSeq: 1\r\n" + headerLines(60_000/share))
}

// unfinishedTLS is the beginning of a ClientHello of 65,000 bytes (RFC 8446 section 5.1).
func unfinishedTLS(_, share int) (records []byte) {
	hello := append([]byte{1, 0, 0xfd, 0xe8}, padding()[:60_000/share]...)
	for fragment := range slices.Chunk(hello, 16<<10) {
		records = append(binary.BigEndian.AppendUint16(append(records, 0x16, 3, 1), uint16(len(fragment))), fragment...)
	}
	return records
}

// unfinishedRTMP is a handshake, a large chunk size, and the beginning of a command of 65,000 bytes.
func unfinishedRTMP(_, share int) []byte {
	chunkSize := []byte{2, 0, 0, 0, 0, 0, 4, 1, 0, 0, 0, 0, 0, 1, 0, 0}
	command := []byte{3, 0, 0, 0, 0, 0xfd, 0xe8, 20, 0, 0, 0, 0}
	return slices.Concat([]byte{3}, make([]byte, 2*1536), chunkSize, command, padding()[:60_000/share])
}

// unfinishedSTUN is the beginning of an Allocate request of 65,000 bytes.
func unfinishedSTUN(_, share int) []byte {
	return append([]byte{0, 3, 0xfd, 0xe8, 0x21, 0x12, 0xa4, 0x42}, padding()[:60_000/share]...)
}

// unfinishedICE is the beginning of a Binding request in a frame of 1,400 bytes (RFC 4571).
func unfinishedICE(_, share int) []byte {
	return append([]byte{0x05, 0x78, 0, 1, 0x05, 0x64, 0x21, 0x12, 0xa4, 0x42}, padding()[:1300/share]...)
}

// unknownCheck is a connectivity check for no session.
func unknownCheck(i, share int) []byte {
	return bindingRequest(fmt.Sprintf("%08d:%s", i, strings.Repeat("x", 480/share)), icePassword)
}

// srtInduction is the first packet of an SRT handshake.
func srtInduction(i, _ int) (packet []byte) {
	for _, word := range []uint32{0x80000000, 0, 0, 0, 4, 2, 1, 1500, 8192, 1, uint32(i + 1), 0, 0, 0, 0, 0} {
		packet = binary.BigEndian.AppendUint32(packet, word)
	}
	return packet
}

// stallBodies sends offers, or joins if the caller is anonymous, without the last byte of their bodies.
func stallBodies(c *caller) {
	c.open(withinFileLimit(c.size.connections), func(ctx context.Context, i int) error {
		head := fmt.Sprintf("POST /v1/rooms/%s/join HTTP/1.1\r\nContent-Type: application/json\r\n", c.rooms[0])
		if c.credential != anonymous {
			head = fmt.Sprintf("POST /whip/%s HTTP/1.1\r\nContent-Type: application/sdp\r\nAuthorization: Bearer %s\r\n", c.path(i), c.client(i).token)
		}
		length := 60_000 / c.size.inputShare
		request := fmt.Sprintf("%sHost: 127.0.0.1\r\nContent-Length: %d\r\n\r\n%s", head, length+1, strings.Repeat(" ", length))
		return c.sendRaw(ctx, c.node.addresses["http"], c.way.tls, []byte(request))
	})
}

// ignoreResponses sends as many requests on each HTTP/2 connection as it may, and has no window
// for their responses.
func ignoreResponses(c *caller) {
	c.open(c.size.sessions*2, func(ctx context.Context, i int) error {
		room, _ := c.place(i)
		path := []string{"/v1/rooms/" + room + "/events", "/v1/rooms/" + room, "/play/" + room}[i%3]
		return c.sendRaw(ctx, c.node.addresses["http"], c.way.tls, blockedRequests(c.client(i).token, slices.Repeat([]string{path}, 100)), "h2")
	})
}

// blockedRequests returns the beginning of an HTTP/2 connection with requests whose windows are 0.
func blockedRequests(token string, paths []string) []byte {
	out, block := bytes.NewBufferString(http2.ClientPreface), new(bytes.Buffer)
	framer, encoder := http2.NewFramer(out, nil), hpack.NewEncoder(block)
	fields := [][2]string{{":method", "GET"}, {":scheme", "http"}, {":authority", "127.0.0.1"}}
	if token != "" {
		fields = append(fields, [2]string{"authorization", "Bearer " + token})
	}
	// Writes to a buffer cannot fail.
	_ = framer.WriteSettings(http2.Setting{ID: http2.SettingInitialWindowSize})
	for i, path := range paths {
		block.Reset()
		for _, field := range slices.Concat([][2]string{{":path", path}}, fields) {
			_ = encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]})
		}
		_ = framer.WriteHeaders(http2.HeadersFrameParam{StreamID: uint32(2*i + 1), BlockFragment: block.Bytes(), EndStream: true, EndHeaders: true})
	}
	return out.Bytes()
}
