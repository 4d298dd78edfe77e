package input

import (
	"bufio"
	"bytes"
	"cmp"
	"io"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// ErrEncoding means that text is not valid in the encoding in which it is read.
var ErrEncoding = encoding.ErrInvalidUTF8

// Decode returns the text of r as UTF-8. Its encoding is that of its byte order mark, which is dropped, or else chosen, or else UTF-8.
// The reader returns everything up to the first invalid character, and then [ErrEncoding]. It uses constant memory.
func Decode(r io.Reader, chosen encoding.Encoding) io.Reader {
	raw := bufio.NewReader(r)
	steps := []transform.Transformer{unicode.BOMOverride(cmp.Or(chosen, encoding.Nop).NewDecoder()), encoding.UTF8Validator}
	if first, _ := raw.Peek(1); chosen != nil || len(first) > 0 && first[0] >= 0xfe { // in UTF-8, U+FFFD is the text's own
		steps = append(steps, refuseReplaced{})
	}
	return transform.NewReader(raw, transform.Chain(steps...))
}

// DecodeBytes is [Decode] for text in memory.
func DecodeBytes(raw []byte, chosen encoding.Encoding) ([]byte, error) {
	return io.ReadAll(Decode(bytes.NewReader(raw), chosen))
}

// MarkedEncoding names the encoding of the byte order mark with which head begins, or returns "" if it has none. It is for messages,
// as about a file that the kernel or systemd reads. To read text, use [Decode].
func MarkedEncoding(head []byte) string {
	for mark, name := range map[string]string{"\xff\xfe": "UTF-16LE", "\xfe\xff": "UTF-16BE", "\ufeff": "UTF-8"} {
		if bytes.HasPrefix(head, []byte(mark)) {
			return name
		}
	}
	return ""
}

// refuseReplaced fails at U+FFFD, which a decoder writes in place of an invalid character.
type refuseReplaced struct{ transform.NopResetter }

// Transform implements [transform.Transformer].
func (refuseReplaced) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	valid, _, replaced := bytes.Cut(src, []byte("\ufffd"))
	nDst, nSrc, err = transform.Nop.Transform(dst, valid, atEOF)
	if replaced && err == nil {
		err = ErrEncoding
	}
	return nDst, nSrc, err
}
