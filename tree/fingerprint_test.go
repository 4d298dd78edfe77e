package tree_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestFoldErrorReplacesVariableParts(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                          "",
		"connection refused":        "connection refused",
		"job 17 died":               "job # died",
		"job17 died":                "job# died",
		"-5 < +3.25 <= 1,000,000":   "# < # <= #",
		"took 1h2m3.5s, not 900ms":  "took #, not #",
		"1.5e-7 or 2E9":             "# or #",
		"status 503: 5xx":           "status #: #xx",
		"utf8, sha256 and v1.2.3":   "utf#, sha# and v#",
		"a b\t\n  c ":               "a b c",
		"ids [1, 2,3 4] are gone":   "ids [#] are gone",
		"pipe is closed at 0xC0de1": "pipe is closed at #",
		"dial tcp 10.0.0.1:5432: connect: refused":                   "dial tcp #:#: connect: refused",
		"dial tcp [fe80::1%eth0]:53: i/o timeout":                    "dial tcp [#%eth#]:#: i/o timeout",
		"at ::1 and 2001:db8::ff00:42:8329, mac aa:bb:cc:dd:ee:ff":   "at # and #, mac #",
		"2026-01-02T03:04:05.678Z: late":                             "#-#-#T#:#:#Z: late",
		"2026-01-02 03:04:05: late":                                  "#-#-#: late",
		"user 6ba7b810-9dad-11d1-80b4-00c04fd430c8: gone":            "user #: gone",
		"commit a1b2c3d, blob deadbeef, id 01ARZ3NDEKTSV4RRFFQ69G5F": "commit #, blob #, id #",
		"pod web-7d9f8b6c5-x2k4q is not ready":                       "pod web-#-# is not ready",
		"no such mailbox: jane.doe+x@mail.example.com.":              "no such mailbox: #.",
		"open /var/tmp/a b/c.txt: no such file":                      "open # b/c.txt: no such file",
		"open /etc/passwd: permission denied":                        "open #: permission denied",
		`open C:\tmp\new: permission denied`:                         "open #: permission denied",
		"n/a and/or application/json":                                "n/a and/or application/json",
		"https://api.example.com/v1/users/17 said no":                "https://api.example.com/v#/users/# said no",
		`relation "x" does not exist`:                                "relation # does not exist",
		`column "a\"b", 'it''s' or ` + "`c`" + ` of “d”`:             "column # or # of #",
		"can't open 'the widow's file': it won't":                    "can't open #: it won't",
		"an \"open end":                               "an \"open end",
		"an \"open\nend\" is two lines":               "an \"open end\" is two lines",
		"Größe 12 überschritten: ЖЁЛУДЬ٣ 日本語":         "Größe # überschritten: ЖЁЛУДЬ# 日本語",
		"a facade, a decade, x509: unknown authority": "a facade, a decade, x#: unknown authority",
	} {
		require.Equal(t, want, tree.FoldError(text), "%q", text)
	}
}

func TestFingerprintsAreStable(t *testing.T) {
	t.Parallel()
	require.Equal(t, "e3b0c44298fc1c14", tree.Fingerprint(""))
	require.Equal(t, "f3bfc9cdff87ef8b", tree.Fingerprint("job 17 died"))
	require.Equal(t, tree.Fingerprint("job 1234 died"), tree.Fingerprint("job 17 died"))
}

// variableParts generates the parts of an error that differ from one job to the next.
func variableParts() map[string]*rapid.Generator[string] {
	return map[string]*rapid.Generator[string]{
		"number":   rapid.StringMatching(`[-+]?[0-9]{1,12}(\.[0-9]{1,6})?`),
		"float":    rapid.Map(rapid.Float64(), func(f float64) string { return fmt.Sprintf("%g", min(max(f, -1e300), 1e300)) }),
		"duration": rapid.Map(rapid.Int64Range(0, 1<<60), func(n int64) string { return time.Duration(n).String() }),
		"uuid":     rapid.StringMatching(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`),
		"pointer":  rapid.StringMatching(`0x[0-9a-f]{1,16}`),
		"hex":      rapid.StringMatching(`[0-9a-f]{8,64}`),
		"address":  rapid.StringMatching(`[1-9][0-9]{0,2}(\.[0-9]{1,3}){3}`),
		"quoted":   rapid.Map(rapid.String(), func(s string) string { return fmt.Sprintf("%q", s) }),
		"single":   rapid.StringMatching(`'[^'\\\n]{0,20}'`),
		"mail":     rapid.StringMatching(`[a-z]{1,9}(\.[a-z0-9]{1,9}){0,2}@[a-z]{1,9}\.(com|org)`),
		"path":     rapid.StringMatching(`(/[a-z0-9_.-]{1,9}){1,5}/[a-z]{1,5}`),
		"id":       rapid.StringMatching(`[0-9][A-Z]{1,9}[0-9]{1,9}[A-Z]{1,9}`),
	}
}

func TestOnlyWordsChangeAFingerprint(t *testing.T) {
	t.Parallel()
	// Plain words have no hexadecimal letters, so that none is an id by chance.
	plain := rapid.StringMatching(`[G-Zg-z]{2,12}`)
	joins := rapid.SampledFrom([]string{" ", ": ", " (", ") ", "\n", "; ", "=", " - "})
	changes := variableParts()
	kinds := rapid.SampledFrom([]string{
		"number", "float", "duration", "uuid", "pointer", "hex", "address", "quoted", "single", "mail", "path", "id",
	})
	rapid.Check(t, func(t *rapid.T) {
		var one, two, third strings.Builder
		parts := rapid.IntRange(1, 12).Draw(t, "parts")
		changed := rapid.IntRange(0, parts-1).Draw(t, "changed")
		for i := range parts {
			word, join, kind := plain.Draw(t, "word"), joins.Draw(t, "join"), kinds.Draw(t, "kind")
			other := plain.Filter(func(w string) bool { return w != word }).Draw(t, "another word")
			a, b := changes[kind].Draw(t, kind), changes[kind].Draw(t, kind)
			fmt.Fprint(&one, word, join, a, " ")
			fmt.Fprint(&two, word, join, b, " ")
			if i == changed {
				word = other
			}
			fmt.Fprint(&third, word, join, a, " ")
		}
		require.Equal(t, tree.FoldError(one.String()), tree.FoldError(two.String()))
		require.Equal(t, tree.Fingerprint(one.String()), tree.Fingerprint(two.String()))
		require.NotEqual(t, tree.Fingerprint(one.String()), tree.Fingerprint(third.String()))
	})
}

func TestFoldingAnyTextIsBoundedAndKeepsUTF8(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		text := tree.CleanText(rapid.String().Draw(t, "text"), tree.MaxErrorBytes)
		got := tree.FoldError(text)
		require.LessOrEqual(t, len(got), 2<<10)
		require.Equal(t, tree.CleanText(got, tree.MaxErrorBytes), got)
		require.Len(t, tree.Fingerprint(text), 16)
	})
}

// BenchmarkFoldError uses texts that a naive scanner would rescan. Each is a megabyte, so that nonlinear time shows.
func BenchmarkFoldError(b *testing.B) {
	for name, unit := range worstCases() {
		text := strings.Repeat(unit, 1<<20/len(unit))
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(text)))
			for b.Loop() {
				tree.FoldError(text)
			}
		})
	}
}

func worstCases() map[string]string {
	return map[string]string{
		"words": "connection refused by peer ", "quotes": `"`, "open quotes": ` "a`, "apostrophes": " 'a", "escapes": `"\`,
		"digits": "1", "durations": "1s", "exponents": "1e1x", "colons": "a:", "more colons": ":", "slashes": "/a ",
		"at": "a@", "dots": "a.", "hex": "a1", "lists": "1, ", "invalid": "\xff\"",
	}
}

// With repeated lookahead, a text would take 64 times as long as its 64 pieces. Otherwise both take about as long, so a busy
// machine slows them alike.
func TestFoldingTakesLinearTime(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	for name, unit := range worstCases() {
		best := func(pieces int) time.Duration {
			text, fastest := strings.Repeat(unit, 512<<10/pieces/len(unit)), time.Hour
			for range 5 {
				began := time.Now()
				for range pieces {
					tree.FoldError(text)
				}
				fastest = min(fastest, time.Since(began))
			}
			return fastest
		}
		require.Less(t, best(1), 12*best(64)+50*time.Millisecond, name)
	}
}
