package charset_test

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/coppicehq/coppice/internal/input/charset"
)

func TestDecodeReadsAcrossBufferBoundaries(t *testing.T) {
	want := "名前\n" + strings.Repeat("aé😀\ufffd", 3_000)
	for _, order := range []unicode.Endianness{unicode.LittleEndian, unicode.BigEndian} {
		for _, mark := range []unicode.BOMPolicy{unicode.UseBOM, unicode.IgnoreBOM} {
			raw, err := unicode.UTF16(order, mark).NewEncoder().String(want)
			require.NoError(t, err)
			for _, raw := range []string{raw, want, "\ufeff" + want} {
				text, _, err := charset.Decode(iotest.OneByteReader(strings.NewReader(raw)), "")
				require.NoError(t, err)
				got, err := io.ReadAll(text)
				require.NoError(t, err)
				assert.Equal(t, want, string(got))
			}
		}
	}
}

func TestDecodeReplacesNothing(t *testing.T) {
	for _, c := range []struct{ encoding, raw, text, err string }{
		{"", "caf\xe9", "caf", "the byte 0xe9 is not UTF-8"},
		{"", "\xe9", "", "the byte 0xe9 is not UTF-8"},
		{"CP1252", "caf\xe9 \x80", "café €", ""},
		{"cp850", "caf\x82", "café", ""},
		{"mac-roman", "caf\x8e", "café", ""},
		{"latin1", "a\x81", "a", "invalid windows-1252"},
		{"utf-16", "\xfe\xff\x00a", "a", ""},
		{"latin1", "\ufeffa", "", "the input has the byte order mark of UTF-8, so it is not windows-1252"},
	} {
		var got []byte
		text, _, err := charset.Decode(strings.NewReader(c.raw), c.encoding)
		if err == nil {
			got, err = io.ReadAll(text)
		}
		assert.Equal(t, c.text, string(got))
		if c.err == "" {
			assert.NoError(t, err)
		} else {
			assert.EqualError(t, err, c.err)
		}
	}
}
