package rtsp

import (
	"bufio"
	"cmp"
	"io"
	"strconv"
	"strings"

	"github.com/bluenviron/gortsplib/v5/pkg/base"
)

const (
	responsePrefix = "RTSP/"
	maxHeaders     = 255
)

// readResponse reads a response, whose size the caller must limit. Unlike gortsplib, it takes any
// line end, spaces around values, and lines that are no headers.
func readResponse(r *bufio.Reader) (*base.Response, error) {
	line, err := r.ReadString('\n')
	fields := strings.Fields(line)
	if err != nil || len(fields) < 2 {
		return nil, malformed("invalid status line")
	}
	status, err := strconv.ParseUint(fields[1], 10, 16)
	if err != nil {
		return nil, err
	}
	res := &base.Response{StatusCode: base.StatusCode(status), Header: base.Header{}}
	for range maxHeaders {
		if line, err = r.ReadString('\n'); err != nil {
			return nil, err
		}
		if strings.TrimSpace(line) == "" {
			return res, readBody(r, res)
		}
		key, value, _ := strings.Cut(strings.ReplaceAll(line, "\r", ""), ":")
		key = strings.TrimSpace(key)
		res.Header[key] = append(res.Header[key], strings.TrimSpace(value))
	}
	return nil, malformed("too many headers")
}

func readBody(r io.Reader, res *base.Response) error {
	length, _, _ := strings.Cut(header(res, "Content-Length"), ",") // it may be repeated
	size, err := strconv.ParseUint(cmp.Or(length, "0"), 10, 16)
	if err != nil {
		return err
	}
	res.Body = make([]byte, size)
	_, err = io.ReadFull(r, res.Body)
	return err
}

// header returns the values of a header, joined by commas.
func header(res *base.Response, name string) string {
	var all []string
	for key, values := range res.Header {
		if strings.EqualFold(key, name) {
			all = append(all, values...)
		}
	}
	return strings.Join(all, ",")
}
