package input

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/transform"
)

// The Unicode encodings, as [Encoding] and [Decode] name them.
const (
	utf8Name    = "UTF-8"
	utf16Name   = "UTF-16" // in either byte order
	utf16LEName = "UTF-16LE"
	utf16BEName = "UTF-16BE"
)

// sniffBytes is how much of a text shows whether it is UTF-16.
const sniffBytes = 4 << 10

// EncodingError means that text is not valid in the encoding in which it is read.
type EncodingError struct {
	Encoding string
	Byte     byte // the invalid byte, in UTF-8
}

func (e *EncodingError) Error() string {
	if e.Encoding == utf8Name {
		return fmt.Sprintf("the byte %#x is not UTF-8", e.Byte)
	}
	return "invalid " + e.Encoding
}

// Encoding is a text encoding. Package charset finds one by its name.
type Encoding struct {
	Name  string            // the standard name
	Table encoding.Encoding // not used for UTF-8 and UTF-16
}

// Decode returns the text of r as UTF-8 without a byte order mark, and the name of its encoding. If chosen is zero, the
// text is UTF-8 or UTF-16, with or without the mark. Nothing is replaced: the reader returns everything up to the first
// invalid character, and then an [*EncodingError]. It uses constant memory.
func Decode(r io.Reader, chosen Encoding) (text io.Reader, found string, err error) {
	raw := bufio.NewReaderSize(r, sniffBytes)
	head, err := raw.Peek(sniffBytes)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, "", err
	}
	name, err := chooseEncoding(head, chosen.Name)
	if err != nil {
		return nil, "", err
	}
	var t transform.Transformer
	switch name {
	case utf8Name:
		t = checkUTF8{}
	case utf16LEName:
		t = fromUTF16{order: binary.LittleEndian}
	case utf16BEName:
		t = fromUTF16{order: binary.BigEndian}
	default:
		t = transform.Chain(chosen.Table.NewDecoder(), checkUTF8{from: name})
	}
	decoded := bufio.NewReader(transform.NewReader(raw, t))
	for { // some programs write the mark twice
		// The transforming reader repeats an error that Peek consumes.
		if next, _ := decoded.Peek(len("\ufeff")); string(next) != "\ufeff" {
			return decoded, name, nil
		}
		_, _ = decoded.Discard(len("\ufeff"))
	}
}

// chooseEncoding returns the encoding of a text that begins with head. name is the user's choice, if any.
func chooseEncoding(head []byte, name string) (string, error) {
	starts := func(prefix string) bool { return bytes.HasPrefix(head, []byte(prefix)) }
	marked := ""
	switch {
	case starts("\xff\xfe\x00\x00"), starts("\x00\x00\xfe\xff"):
		return "", errors.New("the input is in UTF-32: save it as UTF-8")
	case starts("\xff\xfe"):
		marked = utf16LEName
	case starts("\xfe\xff"):
		marked = utf16BEName
	case starts("\ufeff"):
		marked = utf8Name
	}
	switch {
	case marked != "" && !strings.HasPrefix(marked, name):
		return "", fmt.Errorf("the input has the byte order mark of %s, so it is not %s", marked, name)
	case marked != "":
		return marked, nil
	case name != "" && name != utf16Name:
		return name, nil
	}
	if order := unmarkedUTF16(head); order != "" {
		return order, nil
	}
	if name == utf16Name {
		return utf16LEName, nil
	}
	return utf8Name, nil
}

// unmarkedUTF16 recognizes UTF-16 by the zero byte beside its first character or a line feed, and returns "" for other text.
func unmarkedUTF16(head []byte) string {
	few := 2*bytes.Count(head, []byte{0}) <= bytes.Count(head, []byte{'\n'}) // stray zeros in UTF-8
	for i := 0; i+1 < len(head) && !few; i += 2 {
		switch a, b := head[i], head[i+1]; {
		case b == 0 && (a == '\n' || a == '\r' || i == 0 && a != 0 && a < utf8.RuneSelf):
			return utf16LEName
		case a == 0 && (b == '\n' || b == '\r' || i == 0 && b < utf8.RuneSelf):
			return utf16BEName
		}
	}
	return ""
}

// checkUTF8 copies valid UTF-8. If the text was decoded from another encoding, U+FFFD stands for an invalid character.
type checkUTF8 struct {
	transform.NopResetter
	from string
}

// Transform implements [transform.Transformer].
func (c checkUTF8) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	n := 0
	for n < len(src) && err == nil {
		r, size := rune(src[n]), 1
		if r >= utf8.RuneSelf {
			r, size = utf8.DecodeRune(src[n:])
		}
		switch {
		case n+size > len(dst):
			err = transform.ErrShortDst
		case r != utf8.RuneError, size > 1 && c.from == "":
			n += size
		case !atEOF && !utf8.FullRune(src[n:]):
			err = transform.ErrShortSrc
		case c.from != "":
			err = &EncodingError{Encoding: c.from}
		default:
			err = &EncodingError{Encoding: utf8Name, Byte: src[n]}
		}
	}
	return copy(dst, src[:n]), n, err
}

// fromUTF16 decodes UTF-16. Unlike the decoders of package unicode, it does not replace what is invalid.
type fromUTF16 struct {
	transform.NopResetter
	order binary.ByteOrder
}

// Transform implements [transform.Transformer].
func (u fromUTF16) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	for nSrc < len(src) {
		rest, size := src[nSrc:], 2
		if len(rest) >= size && utf16.IsSurrogate(rune(u.order.Uint16(rest))) {
			size = 4
		}
		switch {
		case len(rest) < size && atEOF:
			return nDst, nSrc, &EncodingError{Encoding: utf16Name}
		case len(rest) < size:
			return nDst, nSrc, transform.ErrShortSrc
		case len(dst)-nDst < utf8.UTFMax:
			return nDst, nSrc, transform.ErrShortDst
		}
		r := rune(u.order.Uint16(rest))
		if size == 4 {
			if r = utf16.DecodeRune(r, rune(u.order.Uint16(rest[2:]))); r == utf8.RuneError {
				return nDst, nSrc, &EncodingError{Encoding: utf16Name}
			}
		}
		nDst, nSrc = nDst+utf8.EncodeRune(dst[nDst:], r), nSrc+size
	}
	return nDst, nSrc, nil
}
