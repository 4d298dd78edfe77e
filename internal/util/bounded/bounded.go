// Package bounded reads outside input, and fails at the first byte that exceeds a limit. Decoded JSON needs memory for
// each value and stack for each level, so those are counted too, before any decoder sees them.
package bounded

import (
	"fmt"
	"io"
)

// Limits are the most that an input may have. Zero means no limit.
type Limits struct {
	Bytes int64
	// Values counts the objects, arrays, strings, numbers and literals of JSON in UTF-8, but not the names of fields. The
	// input may be several JSON texts, and its syntax is not checked.
	Values int64
	Depth  int64 // of nested JSON objects and arrays
}

// Unit is what a limit counts.
type Unit string

// The units of [Limits].
const (
	Bytes  Unit = "bytes"
	Values Unit = "JSON values"
	Depth  Unit = "levels of nested objects and arrays"
)

// Error names the limit that an input exceeds.
type Error struct {
	Unit Unit
	Max  int64
}

func (e *Error) Error() string {
	if e.Unit == Bytes {
		return fmt.Sprintf("the input is larger than %d bytes", e.Max)
	}
	return fmt.Sprintf("the input has more than %d %s", e.Max, e.Unit)
}

// NewReader returns a reader of the part of r that is within the limits. If more follows, it then fails with an [*Error].
func NewReader(r io.Reader, limits Limits) io.Reader {
	return &reader{source: r, counter: counter{limits: limits}}
}

// ReadAll reads r to its end. With an error, it returns what it has read within the limits. Errors: [*Error], and those of r.
func ReadAll(r io.Reader, limits Limits) ([]byte, error) { return io.ReadAll(NewReader(r, limits)) }

// Check applies the limits to input that is already in memory, without allocating. Errors: [*Error].
func Check(data []byte, limits Limits) error {
	_, err := (&counter{limits: limits}).count(data)
	return err
}

type reader struct {
	counter
	source   io.Reader
	exceeded error
}

// Read implements [io.Reader].
func (r *reader) Read(p []byte) (int, error) {
	if r.exceeded != nil {
		return 0, r.exceeded
	}
	if left := r.limits.Bytes - r.bytes; r.limits.Bytes > 0 && int64(len(p)) > left {
		p = p[:left+1]
	}
	n, err := r.source.Read(p)
	if n, r.exceeded = r.count(p[:n]); r.exceeded != nil {
		return n, r.exceeded
	}
	return n, err
}

type counter struct {
	limits               Limits
	bytes, values, depth int64

	inString, escaped bool
	inScalar          bool // in a number or a literal
	named             bool // the next value was counted with its field's name
}

// count adds the next bytes of the input, and returns how many of them are within the limits.
func (c *counter) count(p []byte) (n int, err error) {
	if left := c.limits.Bytes - c.bytes; c.limits.Bytes > 0 && int64(len(p)) > left {
		p, err = p[:left], &Error{Bytes, c.limits.Bytes}
	}
	c.bytes += int64(len(p))
	if c.limits.Values == 0 && c.limits.Depth == 0 {
		return len(p), err
	}
	for i, b := range p {
		if c.inString {
			c.inString, c.escaped = c.escaped || b != '"', !c.escaped && b == '\\'
			continue
		}
		if !c.beginsToken(b) {
			continue
		}
		if !c.named {
			c.values++
		}
		c.named = false
		switch {
		case c.limits.Values > 0 && c.values > c.limits.Values:
			return i, &Error{Values, c.limits.Values}
		case c.limits.Depth > 0 && c.depth > c.limits.Depth:
			return i, &Error{Depth, c.limits.Depth}
		}
	}
	return len(p), err
}

// beginsToken takes a byte outside strings, and reports whether it begins a value or a name.
func (c *counter) beginsToken(b byte) bool {
	wasInScalar := c.inScalar
	c.inScalar = false
	switch b {
	case ' ', '\t', '\r', '\n', ',':
	case ':':
		c.named = true
	case '}', ']':
		c.depth = max(c.depth-1, 0)
	case '{', '[':
		c.depth++
		return true
	case '"':
		c.inString = true
		return true
	default:
		c.inScalar = true
		return !wasInScalar
	}
	return false
}
