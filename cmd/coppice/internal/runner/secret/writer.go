package secret

import (
	"io"
	"slices"
)

// place says what follows a text.
type place int

const (
	beforeMore place = iota
	atEnd
	atCut // nothing follows, but the writer may have been killed within a secret
)

// Writer masks a stream. Its output does not depend on how the stream is split into writes.
type Writer struct {
	masker *Masker
	out    io.Writer
	held   []byte // the end of the stream, which may begin a secret
	masked int    // how much of held the last mark has replaced
	buffer []byte
}

// Writer returns a writer that masks what it passes to out. The caller must flush it.
func (m *Masker) Writer(out io.Writer) *Writer { return &Writer{masker: m, out: out} }

// Write passes on p, except for an ending that may begin a secret.
func (w *Writer) Write(p []byte) (int, error) {
	if w.masker.current() == nil {
		return w.out.Write(p)
	}
	w.held = append(w.held, p...)
	return len(p), w.pass(beforeMore)
}

// Flush ends the stream. If its last line breaks off after the first [MinBytes] or more of a secret, they are masked too.
func (w *Writer) Flush() error { return w.pass(atCut) }

func (w *Writer) pass(at place) (err error) {
	if text := w.release(at); len(text) > 0 {
		_, err = w.out.Write(text)
	}
	return err
}

// release removes from held what later bytes cannot change, and returns it masked. Secrets that overlap get one mark.
func (w *Writer) release(at place) []byte {
	s := search{index: w.masker.current(), text: w.held}
	out := w.buffer[:0]
	decided := len(w.held)
	done := w.masked
	for i := 0; s.next(i); i = s.start + 1 {
		if s.open && at == beforeMore {
			decided = s.start
			break
		}
		if at == atCut && s.openDepth >= MinBytes && w.held[len(w.held)-1] != '\n' {
			s.end = len(w.held)
		}
		if s.end > 0 && s.start >= done {
			out = append(append(out, w.held[done:s.start]...), mark...)
		}
		done = max(done, s.end)
	}
	out = append(out, w.held[min(done, decided):decided]...)
	w.buffer = out
	w.masked = max(done-decided, 0)
	w.held = slices.Delete(w.held, 0, decided)
	return out
}
