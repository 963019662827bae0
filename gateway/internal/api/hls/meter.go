package hls

import (
	"net/http"
	"sync"

	"github.com/sluicemedia/sluice/gateway/internal/node/httpx"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/memory"
)

const (
	// Charges are collected up to chargeStep bytes, because --http-memory ignores small ones.
	chargeStep = 16 << 10
	// maxHTTPCharge is how much of a request counts towards --http-memory, which lets one request
	// grow without a limit. The rest is charged to the client's account.
	maxHTTPCharge = 4 << 20
)

var errMemory = problem.Newf("overloaded", "The node is short of memory for this request. Retry later, or ask for a shorter range.")

// meter charges the memory that a DVR request holds. It is safe for concurrent use.
type meter struct {
	ledger *memory.Ledger
	owner  memory.Owner
	w      http.ResponseWriter // nil to charge everything to the account
	onEnd  func()              // nil if the ledger cannot end the request

	mu               sync.Mutex // guards the fields below
	total, uncharged int
	account          *memory.Account // nil until it is needed
}

func (m *meter) charge(size int) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.total += size
	m.uncharged += size
	if m.uncharged < chargeStep {
		return nil
	}
	size, m.uncharged = m.uncharged, 0
	if m.w != nil && m.total <= maxHTTPCharge {
		return httpx.ChargeBody(m.w, size)
	}
	if m.account == nil {
		m.account = m.ledger.Open(m.owner, memory.HTTP)
		m.account.OnEnd(m.onEnd)
	}
	// Check alone would allow any size while another client counts as the largest.
	if int64(size) > m.ledger.Spare(100) {
		return errMemory
	}
	m.account.Add(int64(size))
	if m.account.Check() != nil {
		return errMemory
	}
	return nil
}

func (m *meter) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.account.Close()
}
