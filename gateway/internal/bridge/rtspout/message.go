package rtspout

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
)

var errSyntax = errors.New("invalid RTSP request")

// request holds the parts of a request that the server uses. gortsplib's parser would refuse
// a long token, and allocate a body before it arrives.
type request struct {
	method                          string
	url                             *url.URL
	sequence                        uint64
	authorization, transport, agent string
}

// readRequest reads one message, whose size the caller must limit. The method is empty for an
// interleaved packet or an empty line.
func readRequest(r *bufio.Reader) (req request, err error) {
	if b, _ := r.Peek(4); len(b) == 4 && b[0] == base.InterleavedFrameMagicByte {
		_, err = r.Discard(4 + int(binary.BigEndian.Uint16(b[2:])))
		return req, err
	}
	line, err := r.ReadString('\n')
	line = strings.TrimSpace(line)
	if err != nil || line == "" {
		return req, err
	}
	method, rest, _ := strings.Cut(line, " ")
	target, isRTSP := strings.CutSuffix(rest, " RTSP/1.0")
	req.url, err = url.Parse(target)
	if err != nil || !isRTSP {
		return req, errSyntax
	}
	req.method = method
	var bodySize uint64
	for line != "" {
		if line, err = r.ReadString('\n'); err != nil {
			return req, err
		}
		line = strings.TrimSpace(line)
		key, value, _ := strings.Cut(line, ":")
		value = strings.TrimSpace(value)
		switch strings.ToLower(key) {
		case "cseq":
			req.sequence, err = strconv.ParseUint(value, 10, 64)
		case "content-length":
			bodySize, err = strconv.ParseUint(value, 10, 16)
		case "authorization":
			req.authorization = value
		case "transport":
			req.transport = value
		case "user-agent":
			req.agent = strings.Clone(value[:min(len(value), 256)])
		}
		if err != nil {
			return req, errSyntax
		}
	}
	_, err = r.Discard(int(bodySize))
	return req, err
}

// key returns the password of Basic authentication, or else the token in the query, for
// clients that truncate long passwords.
func (r request) key() string {
	_, password, _ := (&http.Request{Header: http.Header{"Authorization": {r.authorization}}}).BasicAuth()
	return cmp.Or(password, r.url.Query().Get("token"))
}

type response struct {
	status  base.StatusCode
	reason  string // "" for the usual one
	headers []string
	body    string
	last    bool // the connection ends after it
}

func success(headers ...string) response { return response{status: base.StatusOK, headers: headers} }

func (r response) marshal(sequence uint64) []byte {
	reason := strings.Join(strings.Fields(cmp.Or(r.reason, base.StatusMessages[r.status])), " ")
	b := fmt.Appendf(nil, "RTSP/1.0 %d %.200s\r\nCSeq: %d\r\n", r.status, reason, sequence)
	for _, h := range r.headers {
		b = append(b, h+"\r\n"...)
	}
	if r.body != "" {
		b = fmt.Appendf(b, "Content-Length: %d\r\n", len(r.body))
	}
	return append(b, "\r\n"+r.body...)
}
