package input

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// readText reads a file in UTF-8 or UTF-16, with or without a byte order mark. It fails as soon as it has read more than limit bytes.
func readText(r io.Reader, limit int) (string, error) {
	raw, err := io.ReadAll(io.LimitReader(r, int64(limit)+1))
	if err != nil {
		return "", err
	}
	if len(raw) > limit {
		return "", fmt.Errorf("the input is larger than %d bytes", limit)
	}
	// JSON and lists of IDs begin with an ASCII character, so a zero byte beside it means UTF-16.
	starts := func(prefix string) bool { return bytes.HasPrefix(raw, []byte(prefix)) }
	text := string(raw)
	switch {
	case starts("\xff\xfe\x00\x00"), starts("\x00\x00\xfe\xff"):
		return "", errors.New("the input is in UTF-32: save it as UTF-8")
	case starts("\xfe\xff"), starts("\x00"):
		text, err = fromUTF16(raw, binary.BigEndian)
	case starts("\xff\xfe"), len(raw) > 1 && raw[1] == 0:
		text, err = fromUTF16(raw, binary.LittleEndian)
	}
	if err != nil {
		return "", err
	}
	text = strings.TrimLeft(text, "\ufeff")
	for i, r := range text {
		if r == utf8.RuneError && !strings.HasPrefix(text[i:], "\ufffd") {
			return "", fmt.Errorf("%s: the byte %#x is not UTF-8: save the input as UTF-8", position(text, i), text[i])
		}
	}
	return text, nil
}

// fromUTF16 decodes raw. Unlike package utf16, it does not replace what is invalid.
func fromUTF16(raw []byte, order binary.ByteOrder) (string, error) {
	var text strings.Builder
	for len(raw) > 0 {
		r, size := utf8.RuneError, 2
		valid := len(raw) >= size
		if valid {
			r = rune(order.Uint16(raw))
		}
		if utf16.IsSurrogate(r) {
			if size, valid = 4, len(raw) >= 4; valid {
				r = utf16.DecodeRune(r, rune(order.Uint16(raw[2:])))
				valid = r != utf8.RuneError
			}
		}
		if !valid {
			return "", fmt.Errorf("%s: invalid UTF-16: save the input as UTF-8", position(text.String(), text.Len()))
		}
		if r != '\ufeff' || text.Len() > 0 {
			text.WriteRune(r)
		}
		raw = raw[size:]
	}
	return text.String(), nil
}

// position returns the line and column, in characters from 1, of a byte offset.
func position(text string, offset int) string {
	before := strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text[:offset])
	line := before[strings.LastIndexByte(before, '\n')+1:]
	return fmt.Sprintf("line %d, column %d", strings.Count(before, "\n")+1, utf8.RuneCountInString(line)+1)
}
