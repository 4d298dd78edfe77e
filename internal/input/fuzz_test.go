package input_test

import (
	"bytes"
	"encoding/json"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/input"
)

// FuzzValues checks the parsers against the standard library: what that accepts keeps its meaning, and nothing else yields a value that
// cannot be used.
func FuzzValues(f *testing.F) {
	for _, seed := range []string{
		"010", "1,000", "#3, 4", "1e3", "10%", "5/10s", "1d12h", "P1DT2H",
		"1 day 02:00:00", "now-2h", "@1.5", "01/02/2026", "2026-01-31T5:04",
		"2026-01-31 15:04:05.1 UTC", "2026-01-31T15:04:05+01:00", "Sat Dec 26 07:00:00 UTC 2026", "\xff",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		n, err := input.Int(text)
		if want, failed := strconv.ParseInt(text, 10, 64); failed == nil {
			require.NoError(t, err)
			require.Equal(t, want, n)
		}
		if ids, err := input.IDs(text); err == nil {
			require.NotEmpty(t, ids)
			for _, id := range ids {
				require.Positive(t, id)
			}
		}
		for _, parse := range []func(string) (float64, error){input.Float, input.Share, input.Rate} {
			x, err := parse(text)
			require.False(t, err == nil && (math.IsNaN(x) || math.IsInf(x, 0)))
		}
		if d, err := input.Duration(text); err == nil && d < 0 {
			require.Contains(t, text, "-")
		}
		m, err := input.Time(text)
		for _, layout := range []string{time.DateOnly, "2006-01-02T15:04", time.RFC3339, time.DateTime, time.DateTime + " UTC"} {
			// Go also takes an offset of 60 minutes.
			if want, failed := time.Parse(layout, text); failed == nil && !want.IsZero() && !strings.HasSuffix(text, ":60") {
				require.NoError(t, err)
				require.True(t, want.Equal(m.At))
			}
		}
		if err != nil {
			require.True(t, utf8.ValidString(err.Error()))
		}
		input.Nearest(text, []string{"mail", strings.ToUpper(text)})
	})
}

// FuzzReadJSON checks that a file gives valid JSON in UTF-8 or an error, and that a plain file is not changed.
func FuzzReadJSON(f *testing.F) {
	for _, seed := range []string{`{"a": [1]}`, "\ufeff1", "\xff\xfe1\x00", "\xfe\xff\xd8\x00", "{\n,", `"\`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		const limit = 1 << 10
		raw, err := input.ReadJSON(bytes.NewReader(file), limit)
		require.True(t, err != nil || json.Valid(raw) && utf8.Valid(raw) && len(raw) <= limit)
		if json.Valid(file) && utf8.Valid(file) && len(file) <= limit {
			require.Equal(t, string(bytes.TrimSpace(file)), string(raw))
		}
	})
}
