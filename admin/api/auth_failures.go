package api

import (
	"crypto/sha256"
	"errors"
	"net/netip"
	"sync"
	"time"
)

// Limits on invalid tokens.
const (
	maxFailures   = 20 // different tokens from one address in a window
	failureWindow = time.Minute
	maxTracked    = 10_000 // addresses, and valid tokens
)

type tokenSet map[[sha256.Size]byte]bool

// failureLimiter limits how fast an address can try tokens. Many clients may share the address of a proxy, so a token
// that has been valid is never refused, and a client that repeats one bad token counts once.
type failureLimiter struct {
	mu     sync.Mutex
	since  time.Time // the start of the window
	failed map[netip.Prefix]tokenSet
	valid  tokenSet
}

// begin reports whether a token may be tried. It counts the try at once, so that concurrent tries cannot pass the limit.
func (l *failureLimiter) begin(remoteAddr, token string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failed == nil || now.Sub(l.since) >= failureWindow {
		l.since, l.failed = now, map[netip.Prefix]tokenSet{}
	}
	network, hash := clientNetwork(remoteAddr), sha256.Sum256([]byte(token))
	switch tried := l.failed[network]; {
	case l.valid[hash], tried[hash]:
	case len(tried) >= maxFailures, tried == nil && len(l.failed) >= maxTracked:
		return false
	case tried == nil:
		l.failed[network] = tokenSet{hash: true}
	default:
		tried[hash] = true
	}
	return true
}

// end records the authenticator's answer to a try.
func (l *failureLimiter) end(remoteAddr, token string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	hash := sha256.Sum256([]byte(token))
	if err != nil {
		if errors.Is(err, ErrUnauthenticated) {
			delete(l.valid, hash)
		}
		return
	}
	if l.valid == nil || len(l.valid) >= maxTracked {
		l.valid = tokenSet{}
	}
	l.valid[hash] = true
	delete(l.failed[clientNetwork(remoteAddr)], hash)
}

// clientNetwork returns a client's IPv4 address or IPv6 /64. Clients without an IP address share the zero value.
func clientNetwork(remoteAddr string) netip.Prefix {
	addr := peerAddr(remoteAddr)
	network, _ := addr.Prefix(min(addr.BitLen(), 64)) // the length is within range
	return network
}

// peerAddr returns the IP address of a connection's peer, or the zero value, which no network contains.
func peerAddr(remoteAddr string) netip.Addr {
	addrPort, _ := netip.ParseAddrPort(remoteAddr) // the zero value for a Unix socket
	return addrPort.Addr().Unmap().WithZone("")
}
