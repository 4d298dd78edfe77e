// Package joblog stores, reads and purges what attempts log (docs/internals/logs.md).
package joblog

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/coppicehq/coppice/internal/util/human"
)

// The bounds of a log. The clients have the same.
const (
	HeadBytes = 16 << 10
	TailBytes = 48 << 10
	MaxBytes  = HeadBytes + TailBytes
)

// lineSearch is how many bytes may be given up to cut a log between lines.
const lineSearch = 1 << 10

// Text is a log as it is stored. A byte keeps its position as the log grows.
type Text struct {
	Head    string `json:"text"` // everything, unless Omitted is set
	Omitted int64  `json:"omitted,omitempty"`
	Tail    string `json:"tail,omitempty"`
}

// Size returns how many bytes were logged.
func (t Text) Size() int64 { return int64(len(t.Head)+len(t.Tail)) + t.Omitted }

// After returns the log without its first n bytes.
func (t Text) After(n int64) Text {
	head := min(n, int64(len(t.Head)))
	omitted := min(n-head, t.Omitted)
	return Text{t.Head[head:], t.Omitted - omitted, t.Tail[min(n-head-omitted, int64(len(t.Tail))):]}
}

// WholeLines returns the log without an unfinished last line.
func (t Text) WholeLines() Text {
	last := &t.Head
	if t.Omitted > 0 {
		last = &t.Tail
	}
	*last = (*last)[:strings.LastIndexAny(*last, "\r\n")+1]
	return t
}

// Marked returns the log with a line in place of what was omitted.
func (t Text) Marked() string {
	if t.Omitted == 0 {
		return t.Head + t.Tail
	}
	return fmt.Sprintf("%s[... %s omitted ...]\n%s", endLine(t.Head), human.Plural(t.Omitted, "byte"), t.Tail)
}

// escapes matches a terminal's control sequences, such as colors, and its commands, such as titles and links.
var escapes = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\x1b(\[[0-?]*[ -/]*[@-~]|\][^\a\x1b\n]*(\a|\x1b\\)|\(B)`)
})

// String is [Text.Marked] in whole lines, without escape sequences and control characters.
func (t Text) String() string {
	return endLine(strings.Map(func(r rune) rune {
		switch {
		case r == '\r':
			return '\n'
		case r != '\n' && r != '\t' && unicode.IsControl(r):
			return utf8.RuneError
		}
		return r
	}, strings.ReplaceAll(escapes().ReplaceAllString(t.Marked(), ""), "\r\n", "\n")))
}

func endLine(text string) string {
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	return text
}

// Buffer keeps the beginning and the end of what is written to it. The zero value is empty.
type Buffer struct {
	head, tail []byte // tail has up to twice TailBytes, so that it is seldom moved
	size       int64
}

// Size returns how many bytes were written.
func (b *Buffer) Size() int64 { return b.size }

// Write implements io.Writer. It never fails.
func (b *Buffer) Write(p []byte) (int, error) {
	rest := p[min(max(HeadBytes-b.size, 0), int64(len(p))):]
	b.head, b.size = append(b.head, p[:len(p)-len(rest)]...), b.size+int64(len(p))
	if b.tail = append(b.tail, end(rest)...); len(b.tail) > 2*TailBytes {
		b.tail = b.tail[:copy(b.tail, end(b.tail))]
	}
	return len(p), nil
}

func end(p []byte) []byte { return p[max(len(p)-TailBytes, 0):] }

// Text returns the log so far.
func (b *Buffer) Text() Text { return newText(b.head, end(b.tail), b.size) }

// Within returns the log as a [Buffer] with the given bounds would have kept it.
func (t Text) Within(headBytes, tailBytes int) Text {
	head, tail := []byte(t.Head), []byte(t.Tail)
	if t.Omitted == 0 {
		head = append(head, tail...)
		tail = head[min(len(head), headBytes):]
	}
	return newText(head[:min(len(head), headBytes)], tail[max(len(tail)-tailBytes, 0):], t.Size())
}

func newText(head, tail []byte, size int64) Text {
	if int64(len(head)+len(tail)) == size {
		return Text{Head: storable(slices.Concat(head, tail))}
	}
	if i := bytes.LastIndexByte(head, '\n'); i >= max(len(head)-lineSearch, 0) {
		head = head[:i+1]
	}
	if i := bytes.IndexByte(tail, '\n'); i < min(lineSearch, len(tail)-1) {
		tail = tail[i+1:]
	}
	return Text{storable(head), size - int64(len(head)+len(tail)), storable(tail)}
}

// storable replaces NUL and invalid bytes with ASCII's substitute character, which unlike U+FFFD moves no other byte.
func storable(p []byte) string {
	p = bytes.Clone(p)
	for i := 0; i < len(p); {
		r, n := utf8.DecodeRune(p[i:])
		if r == 0 || r == utf8.RuneError && n == 1 {
			p[i] = '\x1a'
		}
		i += n
	}
	return string(p)
}
