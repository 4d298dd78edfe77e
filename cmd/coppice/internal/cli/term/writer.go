package term

import (
	"errors"
	"io"
	"syscall"
)

// OnBrokenPipe returns a writer that calls notify when the reader of w has gone, as after "| head".
func OnBrokenPipe(w io.Writer, notify func()) io.Writer { return pipeWatcher{w, notify} }

type pipeWatcher struct {
	w      io.Writer
	notify func()
}

func (p pipeWatcher) Write(text []byte) (int, error) {
	n, err := p.w.Write(text)
	if errors.Is(err, syscall.EPIPE) {
		p.notify()
	}
	return n, err
}
