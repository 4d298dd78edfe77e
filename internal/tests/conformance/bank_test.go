//go:build unix

package conformance

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// The orders that the bank pays and confirms. The others are in [mishaps].
const (
	plainOrder = 1
	busyOrder  = 2 // its first request gets a 429
)

// slowOrder is the one of the mishaps whose job times out before its HTTP client does.
const slowOrder = 3

// mishaps returns how the bank answers, by order, after it has taken the money.
func mishaps() map[int]http.HandlerFunc {
	hangs := func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }
	breaks := func(sent string, reset bool) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			conn, _, _ := http.NewResponseController(w).Hijack()
			_, _ = io.WriteString(conn, sent)
			if reset {
				_ = conn.(*net.TCPConn).SetLinger(0)
			}
			_ = conn.Close()
		}
	}
	all := map[int]http.HandlerFunc{slowOrder: hangs, 4: hangs, 5: breaks("", false), 6: breaks("", true), 7: breaks("HTTP/1.1 ", false)}
	for i, status := range []int{303, 408, 499, 500, 502, 503, 504, 524} {
		all[8+i] = func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, r.URL.Path, status) }
	}
	return all
}

// bank pays whatever it is asked to, also a second time. It refuses connections until it opens.
type bank struct {
	address string
	socket  *os.File

	mu       sync.Mutex // protects following fields
	wasBusy  bool
	payments map[int]int // by order
}

// newBank binds a port without listening, so that no other process can take it meanwhile.
func newBank(t *testing.T) *bank {
	t.Helper()
	syscall.ForkLock.RLock()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	syscall.CloseOnExec(fd)
	syscall.ForkLock.RUnlock()
	require.NoError(t, err)
	b := &bank{socket: os.NewFile(uintptr(fd), "bank"), payments: map[int]int{}}
	t.Cleanup(func() { _ = b.socket.Close() })
	require.NoError(t, syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}))
	name, err := syscall.Getsockname(fd)
	require.NoError(t, err)
	b.address = fmt.Sprint("127.0.0.1:", name.(*syscall.SockaddrInet4).Port)
	return b
}

func (b *bank) open(t *testing.T) {
	t.Helper()
	require.NoError(t, syscall.Listen(int(b.socket.Fd()), syscall.SOMAXCONN))
	listener, err := net.FileListener(b.socket)
	require.NoError(t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		order, err := orderOf(r)
		assert.NoError(t, err)
		if !b.pay(order) {
			w.WriteHeader(http.StatusTooManyRequests)
		} else if mishap := mishaps()[order]; mishap != nil {
			mishap(w, r)
		}
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { assert.NoError(t, server.Close()) })
}

// orderOf returns the number at the end of the path, or else that in the args of a webhook's request.
func orderOf(r *http.Request) (int, error) {
	if digits := regexp.MustCompile(`\d+$`).FindString(r.URL.Path); digits != "" {
		return strconv.Atoi(digits)
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return 0, err
	}
	return fromJSON[struct{ Args refund }](body).Args.Order, nil
}

// pay reports whether it has paid.
func (b *bank) pay(order int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if order == busyOrder && !b.wasBusy {
		b.wasBusy = true
		return false
	}
	b.payments[order]++
	return true
}

func (b *bank) ledger() map[int]int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.payments)
}
