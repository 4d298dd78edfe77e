package cause_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/util/cause"
)

// Each list is one cause.
func sampleCauses() map[string][]string {
	return map[string][]string{
		"dial tcp #: connect: connection refused": {
			"dial tcp 10.0.0.7:25: connect: connection refused", "dial tcp [2001:db8::7]:25: connect: connection refused",
			"dial tcp smtp.example.com:25: connect: connection refused",
		},
		"dial tcp #:#: connect: connection reset":   {"dial tcp 10.0.0.7:25: connect: connection reset"},
		"dial tcp #:#: connect: connection aborted": {"dial tcp 10.0.0.7:25: connect: connection aborted"},
		"charge failed (request #)": {
			"charge failed (request req_YgvPfidLejcPFw)", "charge failed (request req_8Hq2mZk1PzWx0a)",
			"charge failed (request req_Aboutimageseka)",
		},
		"rejected <#>: bad syntax":   {"rejected <a@example,com>: bad syntax", "rejected <b c@examplecom>: bad syntax"},
		"upload #: disk full":        {"upload raw/a.png: disk full", "upload thumbs/eu/b.png: disk full"},
		"no account for user #":      {"no account for user ann", "no account for user bob", "no account for user eve"},
		"cannot parse the header":    {"cannot parse the header"},
		"cannot parse the body":      {"cannot parse the body"},
		"script raised KeyError":     {"script raised KeyError"},
		"script raised ValueError":   {"script raised ValueError"},
		"script raised TimeoutError": {"script raised TimeoutError"},
		"":                           {""},
	}
}

func TestClustersDoNotDependOnOrder(t *testing.T) {
	t.Parallel()
	want := sampleCauses()
	var texts, firstIDs []string
	for _, members := range want {
		texts = append(texts, members...)
	}
	slices.Sort(texts)
	for seed := range uint64(20) {
		rand.New(rand.NewPCG(1, seed)).Shuffle(len(texts), func(i, j int) { texts[i], texts[j] = texts[j], texts[i] })
		var ids []string
		for _, c := range cause.Group(texts) {
			var members []string
			for _, i := range c.Members {
				members = append(members, texts[i])
			}
			require.ElementsMatch(t, want[c.Template()], members, c.Template())
			ids = append(ids, c.ID)
		}
		if firstIDs == nil {
			firstIDs = ids
		}
		require.Equal(t, firstIDs, ids)
	}
}

func TestStatusNeedsItsContext(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"HTTP 503: try later": "503", "HTTP/1.1 429 Too Many Requests": "429", `{"status": 404}`: "404", "got 502 Bad Gateway": "502",
		"unexpected status code 500.": "500", "smtp: 550 no such user": "550", "duplicate key (SQLSTATE 23505)": "23505",
		"provider answered 503": "503", "the API replied with 400: no such field": "400", "upload failed with 413": "413",
		"user 503 not found": "", "HTTP 5031": "", "status 200": "", "error: 450ms elapsed": "", "error 404.5 units": "",
	} {
		require.Equal(t, want, cause.Status(text), text)
	}
}

func TestPatternsMatchOnlyErrorsLikeTheMembers(t *testing.T) {
	t.Parallel()
	var texts []string
	for i := range 10 {
		texts = append(texts, fmt.Sprintf("open(%d) a.b/%c: [denied]", i, 'a'+i))
	}
	patterns := cause.Group(texts)[0].Patterns(texts)
	require.Len(t, patterns, 1)
	require.True(t, patterns[0].MatchString("open(77) x/y: [denied]"))
	for _, other := range []string{"open(7) x/y: [full]", "open(7) x/y: [denied] twice", "open(7) x/y: d"} {
		require.False(t, patterns[0].MatchString(other), other)
	}
	texts = append(texts, "close it [denied]")
	for _, c := range cause.Group(texts) {
		require.Empty(t, c.Patterns(texts), "the pattern would take another cluster's text")
	}
}

func FuzzGroup(f *testing.F) {
	for _, members := range sampleCauses() {
		f.Add(strings.Join(members, "\n"))
	}
	f.Add(strings.Repeat("größe \\ ([{ HTTP 503 \xff\n", 12))
	f.Fuzz(func(t *testing.T, lines string) {
		texts, members := strings.Split(lines, "\n"), 0
		for _, c := range cause.Group(texts) {
			members += len(c.Members)
			status := cause.Status(texts[c.Members[0]])
			cause.WithStatus(c.Template(), status)
			c.Patterns(texts)
			id, code, ok := cause.SplitID(cause.JoinID(c.ID, status))
			require.Equal(t, []any{c.ID, status, true}, []any{id, code, ok})
		}
		require.Equal(t, len(texts), members)
	})
}
