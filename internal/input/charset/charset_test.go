package charset_test

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/coppicehq/coppice/internal/input"
	"github.com/coppicehq/coppice/internal/input/charset"
)

func TestDecodeReadsAcrossBufferBoundaries(t *testing.T) {
	want := "名前\n" + strings.Repeat("aé😀", 3_000)
	files := []string{want, "\ufeff" + want}
	for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
		raw, err := unicode.UTF16(order, unicode.UseBOM).NewEncoder().String(want)
		require.NoError(t, err)
		files = append(files, raw)
	}
	for _, raw := range files {
		for _, r := range []io.Reader{strings.NewReader(raw), iotest.OneByteReader(strings.NewReader(raw))} {
			got, err := io.ReadAll(input.Decode(r, nil))
			require.NoError(t, err)
			assert.Equal(t, want, string(got))
		}
	}
}

func TestDecodeTakesTheMarkOrTheNameOrUTF8AndReplacesNothing(t *testing.T) {
	long := strings.Repeat("a", 10_000)
	for _, c := range []struct {
		encoding, raw, text string
		err                 error
	}{
		{"", "caf\xe9", "caf", input.ErrEncoding},
		{"", long + "\xe9" + long, long, input.ErrEncoding},
		{"", "\ufeffcaf\xe9", "caf", input.ErrEncoding},
		{"", "a\ufffd", "a\ufffd", nil},
		{"", "a\x00b\x00", "a\x00b\x00", nil},
		{"", "\xff\xfea\x00\x00\xd8b\x00", "a", input.ErrEncoding},
		{"", "\xff\xfea\x00b", "a", input.ErrEncoding},
		{"UTF8", "caf\xe9", "caf", input.ErrEncoding},
		{"CP1252", "caf\xe9 \x80", "café €", nil},
		{"cp850", "caf\x82", "café", nil},
		{"mac-roman", "caf\x8e", "café", nil},
		{"latin1", long + "\x81" + long, long, input.ErrEncoding},
		{"utf-16", "\xfe\xff\x00a", "a", nil},
		{"utf-16", "a\x00", "a", nil},
		{"utf-16be", "\x00a", "a", nil},
		{"latin1", "\ufeffé", "é", nil},
	} {
		table, _, err := charset.Lookup(c.encoding)
		require.NoError(t, err)
		got, err := input.DecodeBytes([]byte(c.raw), table)
		assert.Equal(t, c.text, string(got))
		assert.ErrorIs(t, err, c.err, c.encoding)
	}
}
