package term

import (
	"io"

	"github.com/coppicehq/coppice/internal/util/human"
)

// Data returns Out for exported data, which a file or pipe gets unchanged and a terminal sanitized. A write must not end inside
// a character.
func (s *Streams) Data() io.Writer {
	if s.OutTerminal {
		return sanitizer{s.Out}
	}
	if e, ok := s.Out.(escaper); ok {
		return e.w
	}
	return s.Out
}

type sanitizer struct{ w io.Writer }

func (s sanitizer) Write(text []byte) (int, error) {
	if _, err := io.WriteString(s.w, human.Sanitize(string(text))); err != nil {
		return 0, err
	}
	return len(text), nil
}
