//go:build unix

package payments_test

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
)

// pathFormat has the process and the order.
const pathFormat = "/%d/%d"

// These count the requests that the bank does not refuse.
const (
	killEvery = 300
	crashAt   = 750
)

// isDeclined reports whether the bank refuses an order for good.
func isDeclined(order int) bool { return order%400 == 7 }

// bank pays whatever it is asked to, also a second time, and kills some of its callers.
type bank struct {
	url       string
	crashDue  chan struct{} // closed when a payment has been made, and its answer waits for crashOver
	crashOver chan struct{}

	mu       sync.Mutex // protects following fields
	outage   bool       // it refuses every tenth order
	payments map[int]int
	requests int
	kills    int
	cutOff   map[int]bool // the orders whose callers it has killed, and whether it had paid them
}

func newBank(t *testing.T) *bank {
	t.Helper()
	b := &bank{crashDue: make(chan struct{}), crashOver: make(chan struct{}), payments: map[int]int{}, cutOff: map[int]bool{}}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var pid, order int
		_, err := fmt.Sscanf(r.URL.Path, pathFormat, &pid, &order)
		assert.NoError(t, err)
		status, request := b.serve(pid, order)
		if request == crashAt {
			close(b.crashDue)
			select {
			case <-b.crashOver:
			case <-t.Context().Done():
			}
		}
		w.WriteHeader(status)
	}))
	t.Cleanup(server.Close)
	b.url = server.URL
	return b
}

// serve returns the answer to a request, and its number unless it is refused. Of the callers that it kills, every other one has been paid.
func (b *bank) serve(pid, order int) (status, request int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case isDeclined(order):
		return http.StatusPaymentRequired, 0
	case b.outage && order%10 == 3:
		return http.StatusServiceUnavailable, 0
	}
	b.requests++
	if b.requests%killEvery == 0 && syscall.Kill(pid, syscall.SIGKILL) == nil {
		b.kills++
		b.cutOff[order] = b.kills%2 == 1
		if !b.cutOff[order] {
			return http.StatusServiceUnavailable, b.requests
		}
	}
	b.payments[order]++
	return http.StatusOK, b.requests
}

func (b *bank) setOutage(on bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.outage = on
}

// ledger returns how often each order was paid, and the orders whose callers were killed.
func (b *bank) ledger() (payments map[int]int, cutOff map[int]bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.payments), maps.Clone(b.cutOff)
}
