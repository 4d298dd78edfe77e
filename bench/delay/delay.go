// Package delay is a proxy that adds a network's latency to local connections.
//
// It reads without waiting, and forwards each chunk a fixed time after it arrived. Pipelined messages therefore share
// their delay, and throughput is limited only by the processor.
package delay

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	chunkBytes = 64 << 10
	// maxChunks bounds what is under way in one direction of a connection.
	maxChunks = 1_024
)

// Proxy forwards connections with a delay.
type Proxy struct {
	oneWay time.Duration
	stop   context.CancelFunc
	done   sync.WaitGroup
	held   atomic.Int64 // nanoseconds, of all chunks
	chunks atomic.Int64
}

// Start forwards the listener's connections to a server, adding half of roundTrip in each direction. The proxy owns the
// listener, and runs until ctx ends or it is closed.
func Start(ctx context.Context, listener net.Listener, network, address string, roundTrip time.Duration) *Proxy {
	ctx, stop := context.WithCancel(ctx)
	p := &Proxy{oneWay: roundTrip / 2, stop: stop}
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	p.done.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			p.done.Go(func() { p.connect(ctx, client, network, address) })
		}
	})
	return p
}

// Close closes the listener and all connections.
func (p *Proxy) Close() {
	p.stop()
	p.done.Wait()
}

// TakeMean returns the mean time that was added to a round trip since the last call. It exceeds the configured time when
// the proxy has to wait for a processor.
func (p *Proxy) TakeMean() time.Duration {
	return time.Duration(2 * p.held.Swap(0) / max(p.chunks.Swap(0), 1))
}

// connect serves one connection, until either side has closed it and what that side sent has arrived.
func (p *Proxy) connect(ctx context.Context, client net.Conn, network, address string) {
	server, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		_ = client.Close()
		return
	}
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	for _, ends := range [][2]net.Conn{{client, server}, {server, client}} {
		chunks := make(chan chunk, maxChunks)
		p.done.Go(func() { receive(ctx, ends[0], chunks) })
		p.done.Go(func() {
			defer hangUp()
			p.forward(chunks, ends[1])
		})
	}
	<-ctx.Done()
	_, _ = client.Close(), server.Close()
}

// chunk is the data of one read.
type chunk struct {
	data    []byte
	arrived time.Time
}

func receive(ctx context.Context, from io.Reader, chunks chan<- chunk) {
	defer close(chunks)
	buffer := make([]byte, chunkBytes)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		select {
		case chunks <- chunk{bytes.Clone(buffer[:n]), time.Now()}:
		case <-ctx.Done():
			return
		}
	}
}

func (p *Proxy) forward(chunks <-chan chunk, to io.Writer) {
	sleep, release := newSleeper()
	defer release()
	for c := range chunks {
		if left := p.oneWay - time.Since(c.arrived); left > 0 {
			sleep(left)
		}
		p.held.Add(int64(time.Since(c.arrived)))
		p.chunks.Add(1)
		if _, err := to.Write(c.data); err != nil {
			return
		}
	}
}

// coarseSleep sleeps on one of Go's timers, which may be a millisecond late.
func coarseSleep(d time.Duration) { <-time.After(d) }
