package dlq_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/dlq"
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/tree"
)

func TestEachFilterNarrowsTheList(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	at := func(minute int) time.Time { return time.Date(2026, 1, 1, 0, minute, 0, 0, time.UTC) }
	f.put(row{"id": 1, "round": 1, "dead": 2, "kind": "album", "failed_at": at(3)})
	f.put(row{"id": 2, "root_id": 1, "parent_id": 1, "round": 1, "dead": 1, "failed_at": at(2), "tags": []string{"a"}})
	f.put(row{"id": 3, "root_id": 1, "parent_id": 2, "failed_at": at(1), "reason": "lost", "tags": []string{"b", "a"}})
	f.put(row{"id": 4, "root_id": 1, "parent_id": 1, "failed_at": at(1), "queue": "mail", "kept": true})
	f.put(row{
		"id": 5, "failed_at": at(1).Add(time.Microsecond), "queue": "mail", "kind": "album", "fingerprint": "f", "attempt": 3,
		"args": `{"user": {"id": 7, "name": "x"}, "tags": ["a", "b"], "big": 1e400000}`,
	})
	// Orphans: of a finished parent, and of one that has no record.
	f.exec(`INSERT INTO coppice.history (id, root_id, state, kind, queue, args, round) VALUES (10, 10, 'completed', 'k', 'q', '1', 1)`)
	f.put(row{
		"id": 11, "root_id": 10, "parent_id": 10, "failed_at": at(9), "fingerprint": "f", "attempt": 5,
		"args": `{"user": {"id": 7, "name": "x"}, "tags": ["a", "b"], "n": 10}`,
	})
	f.put(row{"id": 21, "root_id": 20, "parent_id": 20, "failed_at": at(9), "fingerprint": "g", "args": `"text"`, "attempt": 1})
	// Dead children of a live parent.
	f.exec(`INSERT INTO coppice.jobs (id, root_id, state, kind, queue, args, round, dead) VALUES (30, 30, 'waiting', 'k', 'q', '1', 1, 1)`)
	f.put(row{"id": 31, "root_id": 30, "parent_id": 30, "failed_at": at(9)})

	for name, c := range map[string]struct {
		filter dlq.Filter
		want   []tree.ID
	}{
		"nothing":                 {dlq.Filter{}, []tree.ID{1, 2, 3, 4, 5, 11, 21, 31}},
		"queue":                   {dlq.Filter{Queue: "mail"}, []tree.ID{4, 5}},
		"queue, wrong case":       {dlq.Filter{Queue: "Mail"}, nil},
		"kind":                    {dlq.Filter{Kind: "album"}, []tree.ID{1, 5}},
		"queue and kind":          {dlq.Filter{Queue: "mail", Kind: "album"}, []tree.ID{5}},
		"reason":                  {dlq.Filter{Reason: tree.ReasonLost}, []tree.ID{3}},
		"tree":                    {dlq.Filter{RootID: 1}, []tree.ID{1, 2, 3, 4}},
		"tree of a live root":     {dlq.Filter{RootID: 30}, []tree.ID{31}},
		"no tree":                 {dlq.Filter{RootID: 3}, nil},
		"tree and queue":          {dlq.Filter{RootID: 1, Queue: "mail"}, []tree.ID{4}},
		"dead parent":             {dlq.Filter{ParentID: 1}, []tree.ID{2, 4}},
		"nested parent":           {dlq.Filter{ParentID: 2}, []tree.ID{3}},
		"finished parent":         {dlq.Filter{ParentID: 10}, []tree.ID{11}},
		"purged parent":           {dlq.Filter{ParentID: 20}, []tree.ID{21}},
		"live parent":             {dlq.Filter{ParentID: 30}, []tree.ID{31}},
		"parent in a tree":        {dlq.Filter{RootID: 1, ParentID: 2}, []tree.ID{3}},
		"parent, wrong tree":      {dlq.Filter{RootID: 30, ParentID: 2}, nil},
		"roots":                   {dlq.Filter{RootsOnly: true}, []tree.ID{1, 5}},
		"root of a tree":          {dlq.Filter{RootsOnly: true, RootID: 1}, []tree.ID{1}},
		"one tag":                 {dlq.Filter{Tags: []string{"a"}}, []tree.ID{2, 3}},
		"all tags":                {dlq.Filter{Tags: []string{"a", "b"}}, []tree.ID{3}},
		"unknown tag":             {dlq.Filter{Tags: []string{"a", "%"}}, nil},
		"after a time":            {dlq.Filter{FailedAfter: at(3)}, []tree.ID{1, 11, 21, 31}},
		"before a time":           {dlq.Filter{FailedBefore: at(2)}, []tree.ID{3, 4, 5}},
		"between times":           {dlq.Filter{FailedAfter: at(1), FailedBefore: at(1).Add(time.Microsecond)}, []tree.ID{3, 4}},
		"empty time range":        {dlq.Filter{FailedAfter: at(2), FailedBefore: at(1)}, nil},
		"queue and time":          {dlq.Filter{Queue: "mail", FailedAfter: at(1), FailedBefore: at(1).Add(1000)}, []tree.ID{4}},
		"tree and time":           {dlq.Filter{RootID: 1, FailedAfter: at(2), FailedBefore: at(3)}, []tree.ID{2}},
		"kept":                    {dlq.Filter{Kept: new(true)}, []tree.ID{4}},
		"not kept, and queue":     {dlq.Filter{Kept: new(false), Queue: "mail"}, []tree.ID{5}},
		"a fingerprint":           {dlq.Filter{Fingerprint: "f"}, []tree.ID{5, 11}},
		"fingerprint, wrong case": {dlq.Filter{Fingerprint: "F"}, nil},
		"fingerprint and queue":   {dlq.Filter{Fingerprint: "f", Queue: "mail"}, []tree.ID{5}},
		"many fields": {
			dlq.Filter{Fingerprint: "f", Queue: "q", Kind: "k", Reason: tree.ReasonFatal, MaxAttempts: 5}, []tree.ID{11},
		},
		"fingerprint and tree":   {dlq.Filter{Fingerprint: "f", RootID: 10}, []tree.ID{11}},
		"fingerprint and parent": {dlq.Filter{Fingerprint: "g", ParentID: 20}, []tree.ID{21}},
		"fingerprint and time":   {dlq.Filter{Fingerprint: "f", FailedAfter: at(1), FailedBefore: at(9)}, []tree.ID{5}},
		"fingerprint, after":     {dlq.Filter{Fingerprint: "f", FailedAfter: at(9)}, []tree.ID{11}},
		"ids":                    {dlq.Filter{IDs: []tree.ID{5, 1, 999, 5}}, []tree.ID{1, 5}},
		"no ids":                 {dlq.Filter{IDs: []tree.ID{}}, nil},
		"ids of a tree":          {dlq.Filter{IDs: []tree.ID{5, 1, 2}, RootID: 1}, []tree.ID{1, 2}},
		"ids of a parent":        {dlq.Filter{IDs: []tree.ID{21, 11}, ParentID: 20}, []tree.ID{21}},
		"ids of a kind":          {dlq.Filter{IDs: []tree.ID{5, 11, 21}, Kind: "k", Fingerprint: "f"}, []tree.ID{11}},
		"min attempts":           {dlq.Filter{MinAttempts: 3}, []tree.ID{5, 11}},
		"attempt range":          {dlq.Filter{MinAttempts: 1, MaxAttempts: 3}, []tree.ID{5, 21}},
		"empty attempt range":    {dlq.Filter{MinAttempts: 4, MaxAttempts: 3}, nil},
		"args":                   {dlq.Filter{Args: []byte(`{"user": {"id": 7.0}}`)}, []tree.ID{11}},
		"args of a list":         {dlq.Filter{Args: []byte(`{"tags": ["b"]}`)}, []tree.ID{11}},
		"args, no match":         {dlq.Filter{Args: []byte(`{"user": {"id": "7"}}`)}, nil},
		"scalar args":            {dlq.Filter{Args: []byte(` "text" `)}, []tree.ID{21}},
		"any object":             {dlq.Filter{Args: []byte(`{}`), MinAttempts: 2}, []tree.ID{11}},
		"SQL metacharacters":     {dlq.Filter{Queue: "q' OR true --", Kind: `"; --`, Tags: []string{`{"}`, `\`}}, nil},
	} {
		require.Equal(t, c.want, f.matching(c.filter), name)
		groups, more, err := f.Groups(t.Context(), c.filter)
		require.NoError(t, err)
		require.False(t, more)
		var count int64
		for _, g := range groups {
			count += g.Count
		}
		require.EqualValues(t, len(c.want), count, "total of the groups: %s", name)
	}
}

func TestTextMatchesLiterallyAndIgnoresCase(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	texts := []string{
		1: `disk 100% full`, 2: `disk 100 full`, 3: `a_b`, 4: `axb`, 5: `C:\tmp\new`, 6: `C:tmp`, 7: `Größe ÄÖÜ: ЖЁЛУДЬ ΣΊΣΥΦΟΣ`,
		8: "line one\nline two\ttab", 9: `it's ''quoted'' "so" -- ; DROP TABLE x; $1 ? ?? {s} :name`, 10: `[a-z]+(b|c)*.^$?{2}`,
		11: `***:x (?i)y \d \m \y &`, 12: "NUL \u2400 here, bad \uFFFD byte", 13: `日本語のエラー 💥 e` + "\u0301", 14: `abab`,
	}
	for id, text := range texts {
		if id > 0 {
			f.put(row{"id": id, "error": text})
		}
	}
	f.put(row{"id": 15}) // no error at all
	for text, want := range map[string][]tree.ID{
		"100%": {1}, "%": {1}, "_": {3}, "A_B": {3}, `\`: {5, 11}, `c:\TMP\N`: {5}, `\\`: nil, `\t`: {5}, `\d`: {11}, "\n": {8}, "\t": {8},
		"ONE\nLine": {8}, "größe äöü": {7}, "GRÖSSE": nil, "жёлудь": {7}, "σίσυφος": {7}, "ÄÖÜ": {7}, "'": {9}, "''QUOTED''": {9},
		`"So"`: {9}, "$1": {9}, "??": {9}, "?": {9, 10, 11}, "{S}": {9}, "; drop table X;": {9}, "[A-Z]+(b|c)*.^$?{2}": {10},
		"***:X": {11}, "(?i)": {11}, `\m`: {11}, `\Y &`: {11}, ".": {10}, "^": {10}, "$": {9, 10}, "|": {10}, "nul \x00": {12},
		"BAD \xff BYTE": {12}, "日本語": {13}, "💥": {13}, "E\u0301": {13}, "é": nil, "ABAB": {14}, "aba": {14}, "DISK": {1, 2}, "  ": nil,
		"\u212A": {1, 2}, // the Kelvin sign folds to K
	} {
		require.Equal(t, want, f.matching(dlq.Filter{Text: text}), "%q", text)
	}
}

func TestTextOfMaximumLengthMatches(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	long := strings.Repeat("kſß", deadletter.MaxFilterText/5)
	f.put(row{"id": 1, "error": strings.Repeat("k", 1000) + strings.ToUpper(long) + strings.Repeat("x", 7000)})
	require.Equal(t, []tree.ID{1}, f.matching(dlq.Filter{Text: strings.Repeat("K", deadletter.MaxFilterText)}))
	require.Equal(t, []tree.ID{1}, f.matching(dlq.Filter{Text: strings.Repeat("kS", 1) + "ß"}))
	require.Empty(t, f.matching(dlq.Filter{Text: strings.Repeat("k", deadletter.MaxFilterText-1) + "y"}))
}

func TestInvalidFilterIsRejected(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for want, filter := range map[string]dlq.Filter{
		`invalid reason "broken": expected one of fatal, attempts_spent, age_spent, undecodable, bad_result, bad_fan_out, lost`: {Reason: "broken"},
		`invalid reason "FATAL"`:                                 {Reason: "FATAL"},
		"the text has 513 characters":                            {Text: strings.Repeat("x", 513)},
		`"a\x00" contains NUL`:                                   {Queue: "a\x00"},
		`"\xff" contains NUL or invalid UTF-8`:                   {Kind: "\xff"},
		`"c\x00" contains NUL or invalid UTF-8`:                  {Fingerprint: "c\x00"},
		"invalid range of -1 to 3 attempts":                      {MinAttempts: -1, MaxAttempts: 3},
		"the args filter is not JSON: \"{'a'}\"":                 {Args: []byte("{'a'}")},
		`the args filter is not JSON: ""`:                        {Args: []byte("")},
		"the args filter: 8195 bytes of JSON are more than 8192": {Args: []byte(`"` + strings.Repeat("x", 8193) + `"`)},
		"the args filter: hold a NUL character":                  {Args: []byte(`{"a\u0000": 1}`)},
		"the args filter has a number of more than 1000 digits":  {Args: []byte(`[1, {"a": -1E-400000}]`)},
		"the args filter has a number of more than 1000":         {Args: []byte(`1e99999999999999999999`)},
		"invalid job id 0":                                       {IDs: []tree.ID{4, 0}},
		"it names 10001 jobs":                                    {IDs: firstIDs(10_001)},
		`"b\x00" contains NUL or invalid UTF-8`:                  {Tags: []string{"a", "b\x00"}},
		"the year 10000 is not within":                           {FailedAfter: time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)},
		"the year -4800 is not within":                           {FailedBefore: time.Date(-4800, 1, 1, 0, 0, 0, 0, time.UTC)},
	} {
		_, _, err := f.List(t.Context(), filter, dlq.Page{})
		require.ErrorIs(t, err, dlq.ErrBadFilter)
		require.ErrorContains(t, err, "list dead letters: bad filter: "+want)
		_, _, err = f.Groups(t.Context(), filter)
		require.ErrorIs(t, err, dlq.ErrBadFilter)
		require.ErrorContains(t, err, "group dead letters: bad filter: "+want)
	}
}

// firstIDs returns the ids from 1 to n.
func firstIDs(n int) []tree.ID {
	ids := make([]tree.ID, n)
	for i := range ids {
		ids[i] = tree.ID(i + 1)
	}
	return ids
}

func TestIsZeroDetectsAnEmptyFilter(t *testing.T) {
	t.Parallel()
	for _, empty := range []dlq.Filter{{}, {Tags: []string{}}, {FailedAfter: time.Time{}.In(time.FixedZone("x", 60))}} {
		require.True(t, empty.IsZero())
	}
	for _, set := range []dlq.Filter{
		{IDs: []tree.ID{}},
		{Queue: "q"},
		{Kept: new(false)},
		{RootsOnly: true},
		{Tags: []string{""}},
		{Args: []byte("1")},
		{FailedBefore: time.Unix(0, 0)},
		{MinAttempts: 1},
		{Fingerprint: "f"},
	} {
		require.False(t, set.IsZero(), "%+v", set)
	}
}

func TestTenThousandIDsAreListed(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	f := newFixture(t)
	f.putWideTree(12_000)
	require.Equal(t, firstIDs(10_000), f.matching(dlq.Filter{IDs: append(firstIDs(10_000), firstIDs(10_000)...)}))
}
