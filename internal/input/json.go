package input

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/coppicehq/coppice/internal/util/bounded"
)

// JSON checks that text is one JSON value and returns it unchanged. An error gives the line, the column and the cause.
func JSON(text string) (json.RawMessage, error) {
	if json.Valid([]byte(text)) {
		return json.RawMessage(text), nil
	}
	if strings.TrimSpace(text) == "" {
		return nil, errors.New("invalid JSON: empty input")
	}
	// With a NUL appended, an early end is an error at that byte, and so differs from an error at the last one.
	ended := text + "\x00"
	var syntax *json.SyntaxError
	if err := json.Unmarshal([]byte(ended), new(json.RawMessage)); !errors.As(err, &syntax) {
		return nil, fmt.Errorf("invalid JSON: %w", err)
	}
	_, size := utf8.DecodeLastRuneInString(ended[:syntax.Offset])
	at := int(syntax.Offset) - size
	return nil, fmt.Errorf("invalid JSON at %s: %s", position(text, at), syntaxCause(text, at, syntax.Error()))
}

// syntaxCause names the usual mistakes. For any other it returns the decoder's message.
func syntaxCause(text string, at int, message string) string {
	rest := text[at:]
	r, _ := utf8.DecodeRuneInString(rest)
	switch {
	case rest == "":
		return "unexpected end: a closing quote, bracket or value is missing"
	case strings.Contains(message, "escape"):
		return `invalid escape sequence; write \\ for a backslash`
	case strings.HasSuffix(message, "in string"):
		return fmt.Sprintf("unescaped control character %q in a string", r)
	case (r == '}' || r == ']') && strings.HasSuffix(strings.TrimSpace(text[:at]), ","):
		return "trailing comma"
	case strings.HasPrefix(rest, "//"), strings.HasPrefix(rest, "/*"), r == '#':
		return "comments are not allowed"
	case strings.HasPrefix(rest, "```"):
		return "remove the Markdown code fence around the value"
	case strings.ContainsRune("'“”„‘’", r):
		return fmt.Sprintf("strings need plain double quotes, not %c", r)
	case strings.Contains(message, "after top-level value"):
		return "unexpected text after the value; only one value is allowed"
	case strings.Contains(message, "beginning of object key") && unicode.IsLetter(r):
		return "keys need double quotes"
	case r == '"' && strings.Contains(message, "after") && !strings.HasSuffix(message, "object key"):
		return "a comma is missing"
	case strings.HasPrefix(rest, "NaN"), strings.HasPrefix(rest, "Infinity"):
		return "NaN and Infinity are not allowed"
	case r >= utf8.RuneSelf: // it may be invisible, or look like another
		return fmt.Sprintf("unexpected character %#U", r)
	}
	return message
}

// ReadJSON reads one JSON value of at most limit bytes from a file in UTF-8 or UTF-16, and trims the white space around
// it. It reads at most four times the limit, which allows for both.
func ReadJSON(r io.Reader, limit int) (json.RawMessage, error) {
	text, err := readText(r, 4*limit)
	if errors.As(err, new(*bounded.Error)) {
		return nil, fmt.Errorf("read JSON of at most %d bytes: %w", limit, err)
	} else if err != nil {
		return nil, err
	}
	value := strings.TrimSpace(text)
	switch {
	case len(value) > limit:
		return nil, fmt.Errorf("the JSON is larger than %d bytes", limit)
	case json.Valid([]byte(value)):
		return json.RawMessage(value), nil
	}
	return JSON(text) // untrimmed, for the position
}

// RepeatedKey returns a key that occurs twice at the top level of a JSON object, in any letter case, or "". Go's decoder
// would keep only the last value. It scans the bytes, because it is called for every outcome of a remote worker.
func RepeatedKey(object []byte) string {
	if !bytes.HasPrefix(bytes.TrimSpace(object), []byte("{")) {
		return ""
	}
	seen := map[string]bool{}
	var quoted []byte // the last string
	for i, depth := 0, 0; i < len(object); i++ {
		switch c := object[i]; {
		case c == '{', c == '[':
			depth++
		case c == '}', c == ']':
			depth--
		case c == '"':
			quoted = leadingString(object[i:])
			i += len(quoted) - 1
		case c == ':' && depth == 1:
			key := unquote(quoted)
			folded := strings.ToLower(strings.ToUpper(key))
			if seen[folded] {
				return key
			}
			seen[folded] = true
		}
	}
	return ""
}

// leadingString returns the JSON string with which data begins, with its quotes.
func leadingString(data []byte) []byte {
	for i := 1; i < len(data); i++ {
		switch data[i] {
		case '\\':
			i++
		case '"':
			return data[:i+1]
		}
	}
	return data
}

func unquote(quoted []byte) string {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(bytes.Trim(quoted, `"`))
	}
	var text string
	_ = json.Unmarshal(quoted, &text) // the caller's decoder reports invalid JSON
	return text
}
