package input

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/coppicehq/coppice/internal/util/bounded"
)

// Values reads a sequence of JSON values, in which an array stands for its elements. It holds one value in memory.
type Values struct {
	text    *bufio.Reader
	limits  bounded.Limits
	decoder *json.Decoder
	inArray bool

	limited io.Reader // of text, for the current value
	failed  error     // of limited
	breaks  int       // the line breaks that the decoder has read
	line    int
	rest    bytes.Buffer
}

// valuesReadAhead is the most that is read beyond a value. The limits are exact to within it.
const valuesReadAhead = 512

// NewValues reads UTF-8. The limit in bytes applies to each value.
func NewValues(text io.Reader, limit int64) *Values {
	v := &Values{text: bufio.NewReader(text), limits: bounded.Limits{Bytes: limit + valuesReadAhead}}
	v.decoder = json.NewDecoder(valuesSource{v})
	return v
}

type valuesSource struct{ *Values }

func (v valuesSource) Read(p []byte) (n int, _ error) {
	if v.failed == nil {
		n, v.failed = v.limited.Read(p[:min(len(p), valuesReadAhead)])
		v.breaks += bytes.Count(p[:n], []byte("\n"))
	}
	return n, v.failed
}

// Line returns the line, from 1, on which the latest value began, whether it was valid or not.
func (v *Values) Line() int { return v.line }

// Next returns the next value. Errors: io.EOF after the last, [*bounded.Error], invalid JSON, and those of the reader.
func (v *Values) Next() (value json.RawMessage, err error) {
	v.limited = bounded.NewReader(v.text, v.limits)
	for err == nil && value == nil {
		v.decoder.More() // reads up to the next token
		rest := bytes.TrimLeft(v.unread(), " \t\r\n")
		switch {
		case len(rest) == 0 && !v.inArray && errors.Is(v.failed, io.EOF):
			return nil, io.EOF
		case bytes.HasPrefix(rest, []byte("[")) && !v.inArray, bytes.HasPrefix(rest, []byte("]")) && v.inArray:
			_, err = v.decoder.Token()
			v.inArray = !v.inArray
		default:
			err = v.decoder.Decode(&value)
		}
	}
	rest := v.unread()
	if err != nil {
		rest = bytes.TrimLeft(rest, ", \t\r\n")
	}
	v.line = 1 + v.breaks - bytes.Count(rest, []byte("\n")) - bytes.Count(value, []byte("\n"))
	invalid := errors.As(err, new(*json.SyntaxError))
	switch {
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), invalid && len(rest) == 0:
		err = errors.New("invalid JSON: a closing quote or bracket is missing")
	case invalid:
		err = fmt.Errorf("invalid JSON: %w", err)
	}
	return value, err
}

// unread returns what the decoder has read and not decoded, until the next call.
func (v *Values) unread() []byte {
	v.rest.Reset()
	_, _ = io.Copy(&v.rest, v.decoder.Buffered()) // both are in memory
	return v.rest.Bytes()
}
