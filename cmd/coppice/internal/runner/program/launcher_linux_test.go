package program

import (
	"io"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAProgramGetsBlockingStreamsAndNoCopyOfThem(t *testing.T) {
	l, err := newLauncher(t.TempDir())
	require.NoError(t, err)
	defer l.close()
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer func() { _ = r.Close() }()
	const script = `while read -r name value; do [ "$name" = flags: ] && echo "$value"; done </proc/$$/fdinfo/1
		for fd in /proc/$$/fd/*; do [ "$fd" -ef /proc/$$/fd/1 ] && echo "${fd##*/}"; done
		[ -S /proc/$$/fd/3 ] && echo socket`
	require.NoError(t, l.start(&request{Path: "/bin/sh", Args: []string{"sh", "-c", script}}, [3]*os.File{w, w, w}))
	require.NoError(t, w.Close())
	output, err := io.ReadAll(r)
	require.NoError(t, err)
	octal, descriptors, _ := strings.Cut(string(output), "\n")
	flags, err := strconv.ParseInt(octal, 8, 64)
	require.NoError(t, err)
	assert.Zero(t, flags&syscall.O_NONBLOCK)
	assert.Equal(t, "0\n1\n2\n", descriptors)
}

// The command timeout starts a process group that the supervisor has not reported, like that of a program that has only just started.
func TestAnUnreportedProcessGroupEndsWithItsSupervisor(t *testing.T) {
	l, err := newLauncher(t.TempDir())
	require.NoError(t, err)
	defer l.close()
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer func() { _ = r.Close() }()
	const script = `timeout 60 sh -c "kill -KILL $PPID; sleep 60" & wait`
	err = l.start(&request{Path: "/bin/sh", Args: []string{"sh", "-c", script}, Env: os.Environ()}, [3]*os.File{w, w, w})
	if err == nil {
		_, err = l.wait(t.Context(), nil)
	}
	require.ErrorIs(t, err, errSupervisorEnded)
	require.NoError(t, w.Close())
	require.NoError(t, r.SetDeadline(time.Now().Add(20*time.Second)))
	_, err = io.ReadAll(r)
	require.NoError(t, err, "a process is still running")
}
