package delay

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// echoThroughProxy returns a connection to a server that repeats what it reads.
func echoThroughProxy(t *testing.T, roundTrip time.Duration) (net.Conn, *Proxy) {
	t.Helper()
	listen := func() net.Listener {
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		require.NoError(t, err)
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	server, front := listen(), listen()
	go func() {
		if conn, err := server.Accept(); err == nil {
			_, _ = io.Copy(conn, conn)
			_ = conn.Close()
		}
	}()
	p := Start(t.Context(), front, "tcp", server.Addr().String(), roundTrip)
	t.Cleanup(p.Close)
	conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", front.Addr().String())
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return conn, p
}

func TestDataArrivesInOrderAndNotEarly(t *testing.T) {
	t.Parallel()
	const roundTrip = 20 * time.Millisecond
	conn, p := echoThroughProxy(t, roundTrip)
	sent := bytes.Repeat([]byte("0123456789a"), 100_000)
	began := time.Now()
	go func() { _, _ = conn.Write(sent) }()
	got := make([]byte, len(sent))
	_, err := io.ReadFull(conn, got[:1])
	require.NoError(t, err)
	require.GreaterOrEqual(t, time.Since(began), roundTrip)
	_, err = io.ReadFull(conn, got[1:])
	require.NoError(t, err)
	require.Equal(t, sent, got)
	require.GreaterOrEqual(t, p.TakeMean(), roundTrip)
	require.Zero(t, p.TakeMean())

	p.Close()
	_, err = conn.Read(got)
	require.Error(t, err)
}

func TestChunksThatArriveTogetherShareTheirDelay(t *testing.T) {
	t.Parallel()
	p := &Proxy{oneWay: time.Hour}
	chunks := make(chan chunk, 3)
	for _, text := range []string{"a", "b", "c"} {
		chunks <- chunk{[]byte(text), time.Now().Add(10*time.Millisecond - time.Hour)}
	}
	close(chunks)
	var got bytes.Buffer
	p.forward(chunks, &got) // would take hours if each had its own
	require.Equal(t, "abc", got.String())
}
