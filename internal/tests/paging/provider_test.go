//go:build unix

package paging_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/tree"
)

// point is a place in the service's handlers.
type point int

const (
	afterMarking point = iota
	afterFanOut
	afterCommit
	atMail
	points
)

// pathFormat has the point, the process, the row and the job.
const pathFormat = "%d/%d/%d/%d"

// provider accepts or refuses mails, keeps a ledger of them, and kills its callers.
type provider struct {
	url string

	mu      sync.Mutex         // protects following fields
	accepts func(row int) bool // called under mu
	answers map[int]bool       // whether each row's latest mail was accepted, since the last call of begin
	sent    map[int]bool
	jobs    map[int]tree.ID // by row
	calls   [points]int
	kills   [points]int
	killed  map[int]bool // by process
}

func newProvider(t *testing.T) *provider {
	t.Helper()
	p := &provider{sent: map[int]bool{}, jobs: map[int]tree.ID{}, killed: map[int]bool{}}
	killEvery := [points]int{afterMarking: 23, afterFanOut: 29, afterCommit: 31, atMail: 2_700}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var at point
		var pid, row int
		var job tree.ID
		_, err := fmt.Sscanf(r.URL.Path, "/"+pathFormat, &at, &pid, &row, &job)
		p.mu.Lock()
		defer p.mu.Unlock()
		if !assert.NoError(t, err) || p.killed[pid] {
			panic(http.ErrAbortHandler)
		}
		if at == atMail {
			assert.Contains(t, []tree.ID{0, job}, p.jobs[row], "row %d has a second job", row)
			if !p.record(row, job) {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}
		if p.calls[at]++; p.calls[at]%killEvery[at] == 0 {
			p.kills[at]++
			p.killed[pid] = true
			assert.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
		}
	}))
	t.Cleanup(server.Close)
	p.url = server.URL
	return p
}

// record adds a mail to the ledger.
func (p *provider) record(row int, job tree.ID) (accepted bool) {
	accepted = p.accepts(row)
	p.jobs[row] = job
	p.answers[row] = accepted
	if accepted {
		p.sent[row] = true
	}
	return accepted
}

// begin starts a new count of answers, under a new rule.
func (p *provider) begin(accepts func(row int) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.accepts = accepts
	p.answers = map[int]bool{}
}

// count returns the number of rows by their latest answer.
func (p *provider) count() (accepted, refused int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, ok := range p.answers {
		if ok {
			accepted++
		}
	}
	return accepted, int64(len(p.answers)) - accepted
}
