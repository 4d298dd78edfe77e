package tabular

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
)

func gzipped(text string) string {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = io.WriteString(w, text)
	_ = w.Close()
	return out.String()
}

func assertRows(t *testing.T, samples ...sample) {
	t.Helper()
	for _, c := range samples {
		_, rows, err := check(t, c.text, c.options)
		var got []string
		for _, row := range rows {
			got = append(got, string(row.Args))
		}
		if assert.NoError(t, err, quote(c.text)) {
			assert.Equal(t, c.want, strings.Join(got, " "), quote(c.text))
		}
	}
}

func assertRefused(t *testing.T, samples ...sample) {
	t.Helper()
	for _, c := range samples {
		if _, _, err := check(t, c.text, c.options); assert.Error(t, err, quote(c.text)) {
			assert.Regexp(t, c.want, err.Error())
		}
	}
}

const peopleCSV = "id,name\n007,Zoë\n8,Bo\n"

func TestAListLosesNoLineToAHeader(t *testing.T) {
	for _, text := range []string{
		"docs/a.pdf\ndocs/b.txt\n", ".\n./a\n", "files\nfiles/a\n", "docs/\ndocs/a\n", "README.md\nsrc\n", "a.com\nb.org\n",
		"docs\\a b.pdf\r\nsrc\\c\r\n", "docs/a.pdf\n", "docs/a.pdf\ndocs/b, c.txt\ndocs/d\n", "42\n",
		"alice\nbob\n", "alice\n", "New York\nRome\n", "ab12\nzz\n", "Zoë\r\nBo\r\n",
		"users\norders\n", "public.users\npublic.orders\n", "order_items\ninvoices\n", "customer\nnation\nregion\n", "A1001\n1002\n",
	} {
		for _, name := range []string{"", "list.txt", "list.csv"} {
			assertRefused(t, sample{text, "line 1: .*--header-row 1.*--lines", Options{Name: name, AllowEmpty: true}})
		}
	}
	assertRefused(t, sample{text: "docs/a.pdf,Jo\nsrc/b.txt,Al\n", want: "looks like data"})
}

func TestOneColumnNeedsNoFlagIfItsHeaderIsEvident(t *testing.T) {
	for name, cell := range map[string]string{
		"email": "jo", "tenant_id": "acme", "user.name": "jo.doe", "owner/repo": "acme/site.js", ".id": "a.b", "km/h": "1.5", "Kunde": "jo@example.com",
		"users": "jo@example.com", "ids": "7", "names": "Jo Doe", "status": "open", "q1": "7", "sales_2024": "7",
	} {
		assertRows(t, sample{text: name + "\n" + cell + "\n", want: `{"` + name + `":"` + cell + `"}`})
	}
	for _, o := range []Options{{HeaderLine: 1}, {Key: "host"}, {Share: "host"}, {Uses: func(name string) bool { return name == "host" }}} {
		assertRows(t, sample{"host\noak\n", `{"host":"oak"}`, o})
	}
}

func TestLinesAreTakenAsTheyAre(t *testing.T) {
	assertRows(t,
		sample{"\xff\xfea\x00c\x00", `{"line":"ac"}`, Options{Format: Lines}},
		sample{"# a\r\n\"b,\n \n {} \n(3 rows)", `{"line":"# a"} {"line":"\"b,"} {"line":" {} "} {"line":"(3 rows)"}`, Options{Format: Lines}},
		sample{"a\x00b\r\nc\x00", `{"path":"a"} {"path":"b\r\nc"}`, Options{Format: Null, Columns: []string{"path"}}},
	)
	assertRefused(t,
		sample{"a\nb\n", "no NUL byte; use --lines", Options{Format: Null}},
		sample{"./a\x00./b\x00", "--null", Options{Format: Lines}},
		sample{"a\x00c\x00", "--null", Options{Format: Lines}},
		sample{"a\nb\na\n", `line 3: the key "a" is also that of line 1`, Options{Format: Lines, Key: "line"}},
		sample{"a\n", `no column "path"`, Options{Format: Lines, Key: "path"}},
	)
}

func TestCommentsAndNotesAboveATable(t *testing.T) {
	t.Parallel()
	for _, comment := range []string{"# note\n", "#note\n", "#\n\n", "# a, b\n", "# a,b\n", "# a;b;\"c\n", "# note,\n", "\"# a, b\",\n"} {
		for _, n := range []int{1, 51, 500} {
			assertRows(t, sample{text: strings.Repeat(comment, n) + peopleCSV, want: people})
		}
	}
	const years = "Land,2020,2021\nX,,\nY,1,2\n"
	for _, notes := range []string{"", "GDP by country\nSource: a bank\n", "GDP, in EUR\nSource: a bank, 2024\n", "GDP,,\nIn EUR,,\n"} {
		assertRows(t, sample{text: notes + years, want: `{"Land":"X","2020":"","2021":""} {"Land":"Y","2020":"1","2021":"2"}`})
	}
	comments := strings.Repeat("## note\n", 51)
	assertRows(t,
		sample{text: "GDP\nIn EUR\nLand,1990,2000,2015\nX,,,1\n", want: `{"Land":"X","1990":"","2000":"","2015":"1"}`},
		sample{text: comments + "#CHROM\tPOS\nX\t1\n", want: `{"#CHROM":"X","POS":"1"}`},
		sample{text: comments + "email\na@b.c\n", want: `{"email":"a@b.c"}`},
		sample{text: "#,name\n#1,Jo\n2,Al\n", want: `{"#":"#1","name":"Jo"} {"#":"2","name":"Al"}`},
		sample{text: "# x,y\n1,2\n", want: `{"# x":"1","y":"2"}`},
		sample{text: "# of items\n1\n2\n", want: `{"# of items":"1"} {"# of items":"2"}`},
		sample{text: "# made by x, daily\nfoo,bar\na,b\n", want: `{"foo":"a","bar":"b"}`},
		sample{text: "# first, last\nJo,Doe\n", want: `{"# first":"Jo","last":"Doe"}`},
		sample{text: "GDP\nIn EUR\nLand,2020,2021\nX,,\n", want: `{"Land":"X","2020":"","2021":""}`},
		sample{text: "name\n#a\n", want: `{"name":"#a"}`},
	)
	assertRefused(t,
		sample{text: "# note\n{\"a\":1,\"b\":2}\n{\"a\":3,\"b\":4}\n", want: "line 1: invalid JSON"},
		sample{text: comments, want: "every line looks like a comment"},
		sample{text: comments + "a\nb\n", want: "line 51: .* could be a comment"},
		sample{text: strings.Repeat("// note\n", 51) + peopleCSV, want: "--header-row 52"},
		sample{text: strings.Repeat("A note\n", 500) + peopleCSV, want: "--header-row 501"},
	)
}

func TestInputWithoutRowsNeedsAllowEmpty(t *testing.T) {
	for _, text := range []string{
		"", "\n", "id,name\n", "Report\nMay\nid,name\n", "# note\nid,name\n", "id|name\n(0 rows)\n", "[ ]", gzipped(""),
	} {
		assertRefused(t, sample{text: text, want: "--allow-empty"})
		assertRows(t, sample{text, "", Options{AllowEmpty: true, Key: "id"}})
	}
	assertRows(t, sample{"", "", Options{AllowEmpty: true, Format: Null}})
}

func TestArraysAndGzip(t *testing.T) {
	const array = "[\n {\"id\": \"007\",\n  \"name\": \"Zoë\"},\n {\"id\": \"8\", \"name\": \"Bo\"}\n]\n"
	for _, text := range []string{array, gzipped(array), gzipped(peopleCSV), gzipped(peopleCSV[:10]) + gzipped(peopleCSV[10:])} {
		assertRows(t, sample{text: text, want: people})
	}
	assertRows(t, sample{text: array + "[]" + array, want: people + " " + people})
	compressed := gzipped(peopleCSV)
	assertRefused(t,
		sample{text: compressed[:len(compressed)-1], want: "cut short"},
		sample{text: strings.TrimSuffix(array, "]\n"), want: "bracket is missing"},
		sample{text: array + "]", want: "line 6: invalid JSON"},
		sample{text: "[{},\n]", want: "line 2: invalid JSON"},
		sample{text: "[{} {}]", want: "invalid JSON"},
		sample{text: "[" + strings.Repeat("{},\n", 999) + "[\n7]]", want: "line 1000: expected a JSON object"},
	)
}

func TestEndlessInputIsRefused(t *testing.T) {
	testspeed.Slow(t)
	for _, c := range []struct{ start, repeated, want string }{
		{"a,b\n", "x", "line 2: the row is longer"},
		{"a,b\n1,\"", "some text\n", "line 2: a quote is not closed within"},
		{`[{"a":"`, "x", "line 1: the row is longer"},
		{"[{},", " ", "the row is longer"},
		{"", gzipped(strings.Repeat("\n", 1<<20)), "expands to more than 200 times"},
		{"PK\x03\x04", "x", "larger than 64"},
	} {
		r, w := io.Pipe()
		go func() {
			_, err := io.WriteString(w, c.start)
			for chunk := bytes.Repeat([]byte(c.repeated), 10_000); err == nil; {
				_, err = w.Write(chunk)
			}
		}()
		source, err := NewSource(r)
		require.NoError(t, err)
		_, err = Check(t.Context(), source, Options{})
		assert.ErrorContains(t, err, c.want)
		source.Close()
		require.NoError(t, r.Close())
	}
}

func TestWaitingForAPipeCanBeInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	source, err := NewSource(readerFunc(func([]byte) (int, error) {
		cancel()
		<-t.Context().Done()
		return 0, io.EOF
	}))
	require.NoError(t, err)
	defer source.Close()
	_, err = Check(ctx, source, Options{})
	assert.ErrorIs(t, err, context.Canceled)
}
