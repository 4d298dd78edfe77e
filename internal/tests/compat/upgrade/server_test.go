package upgrade_test

import (
	"bytes"
	"os/exec"
	"regexp"
	"testing"
)

var loopbackURL = regexp.MustCompile(`(https?://127\.0\.0\.1:\d+)\D`)

// urlWatcher collects output, and sends the first URL in it.
type urlWatcher struct {
	output bytes.Buffer
	found  chan<- string
}

// Write implements [io.Writer].
func (w *urlWatcher) Write(p []byte) (int, error) {
	w.output.Write(p)
	if m := loopbackURL.FindSubmatch(w.output.Bytes()); m != nil && w.found != nil {
		w.found <- string(m[1])
		w.found = nil
	}
	return len(p), nil
}

// startServer starts a program, and returns the URL on loopback that it prints. wait returns its output once it has
// exited. The command's context must end with the test.
func startServer(t testing.TB, cmd *exec.Cmd) (url string, wait func() string) {
	t.Helper()
	found, exited := make(chan string, 1), make(chan struct{})
	watcher := &urlWatcher{found: found}
	cmd.Stdout, cmd.Stderr = watcher, watcher
	var err error
	if err = cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		err = cmd.Wait()
		close(exited)
	}()
	t.Cleanup(func() { <-exited })
	select {
	case url = <-found:
	case <-exited:
		t.Fatalf("%s did not start: %v\n%s", cmd, err, &watcher.output)
	}
	return url, func() string {
		<-exited
		return watcher.output.String()
	}
}
