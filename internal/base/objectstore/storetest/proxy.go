package storetest

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
)

// Fault is what the proxy does to one request.
type Fault int

// Values of Fault.
const (
	Pass           Fault = iota // forward it unchanged
	Fail                        // return 500 InternalError without forwarding
	Deny                        // return 403 AccessDenied without forwarding
	NotImplemented              // return 501 NotImplemented without forwarding
	Stall                       // neither forward nor respond until the connection closes
	Corrupt                     // flip one bit of the request body
	CutRequest                  // forward half of the request body, then close both connections
	LoseResponse                // let the server finish, then close the connection without a response
	CutResponse                 // close the connection after half of the response body
	WrongRegion                 // return 400 AuthorizationHeaderMalformed with the server's region
)

// Down closes all connections, and until [Server.Up] each new one without a response.
// The port stays bound, so that no other test can take it.
func (s *Server) Down() {
	s.mu.Lock()
	s.down = true
	s.mu.Unlock()
	s.proxy.CloseClientConnections()
}

// Up ends the outage that [Server.Down] began.
func (s *Server) Up() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = false
}

// Inject sets the hook that chooses the fault of each request; nil removes it. The hook
// runs on the goroutine of the request, before the body is read, and may block.
func (s *Server) Inject(hook func(Request) Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hook = hook
}

// Count returns how many requests of an operation reached the proxy while it was up.
func (s *Server) Count(op Op) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.counts[op]
}

func (s *Server) choose(r *http.Request) Fault {
	op, key := classify(r)
	part, _ := strconv.Atoi(r.URL.Query().Get("partNumber")) // 0 if there is none
	s.mu.Lock()
	if s.down {
		s.mu.Unlock()
		hangUp()
	}
	s.counts[op]++
	n, hook := s.counts[op], s.hook
	s.mu.Unlock()
	if hook == nil {
		return Pass
	}
	return hook(Request{Op: op, N: n, Key: key, Part: part, Header: r.Header})
}

func (s *Server) serve(w http.ResponseWriter, r *http.Request) {
	fault := s.choose(r)
	body := make([]byte, max(r.ContentLength, 0)) // S3 requires Content-Length
	if fault == CutRequest {
		body = body[:len(body)/2]
	}
	if _, err := io.ReadFull(r.Body, body); err != nil {
		hangUp()
	}
	switch fault {
	case Fail:
		writeError(w, http.StatusInternalServerError, "InternalError")
	case Deny:
		writeError(w, http.StatusForbidden, "AccessDenied")
	case NotImplemented:
		writeError(w, http.StatusNotImplemented, "NotImplemented")
	case WrongRegion:
		w.Header().Set("X-Amz-Bucket-Region", s.region)
		writeError(w, http.StatusBadRequest, "AuthorizationHeaderMalformed")
	case Stall:
		<-r.Context().Done()
		hangUp()
	default:
		s.forward(w, r, body, fault)
	}
}

// forward keeps the Host header, which the signature covers.
func (s *Server) forward(w http.ResponseWriter, r *http.Request, body []byte, fault Fault) {
	out := r.Clone(r.Context())
	out.URL.Scheme, out.URL.Host, out.Body = "http", r.Host, http.NoBody
	if len(body) > 0 {
		if fault == Corrupt {
			body[len(body)/2] ^= 1
		}
		out.Body = io.NopCloser(bytes.NewReader(body))
	}
	resp, err := s.backend.RoundTrip(out)
	if err != nil {
		hangUp()
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil || fault == CutRequest || fault == LoseResponse {
		hangUp()
	}
	maps.Copy(w.Header(), resp.Header)
	w.WriteHeader(resp.StatusCode)
	if fault == CutResponse {
		w.Write(data[:len(data)/2])
		_ = http.NewResponseController(w).Flush() // the connection is closed either way
		hangUp()
	}
	w.Write(data)
}

func writeError(w http.ResponseWriter, status int, code string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	w.Write(fmt.Appendf(nil, "<Error><Code>%s</Code><Message>injected fault</Message></Error>", code))
}

// hangUp ends the handler and closes its connection.
func hangUp() { panic(http.ErrAbortHandler) }
