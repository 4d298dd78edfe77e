package tabular

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"hash/maphash"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

func check(t testing.TB, text string, o Options) (*Table, []Row, error) {
	t.Helper()
	source := &Source{data: strings.NewReader(text), seed: maphash.MakeSeed()}
	defer source.Close()
	table, err := Check(t.Context(), source, o)
	if err != nil {
		return nil, nil, err
	}
	var rows []Row
	for row, err := range table.Rows(t.Context()) {
		require.NoError(t, err)
		rows = append(rows, row)
	}
	require.Len(t, rows, table.Count)
	return table, rows, nil
}

func utf16(order unicode.Endianness, mark unicode.BOMPolicy, text string) string {
	encoded, _ := unicode.UTF16(order, mark).NewEncoder().String(text)
	return encoded
}

const people = `{"id":"007","name":"Zoë"} {"id":"8","name":"Bo"}`

type sample struct {
	text, want string
	options    Options
}

func accepted() map[string]sample {
	const plain = "id,name\n007,Zoë\n8,Bo\n"
	same := func(text string) sample { return sample{text: text, want: people} }
	return map[string]sample{
		"plain":             same(plain),
		"BOM and CRLF":      same("\ufeffid,name\r\n007,Zoë\r\n8,Bo\r\n"),
		"CR":                same("id,name\r007,Zoë\r8,Bo"),
		"CR CR LF":          same("id,name\r\r\n007,Zoë\r\r\n8,Bo\r\r\n"),
		"UTF-16LE":          same(utf16(unicode.LittleEndian, unicode.UseBOM, strings.ReplaceAll(plain, ",", "\t"))),
		"UTF-16BE, no BOM":  {utf16(unicode.BigEndian, unicode.IgnoreBOM, plain), people, Options{Encoding: "utf-16be"}},
		"sep":               same("sep=;\nid;name\n007;Zoë\n8;Bo\n"),
		"PowerShell":        same("#TYPE Selected.System.Object\r\n\"id\",\"name\"\r\n\"007\",\"Zoë\"\r\n\"8\",\"Bo\"\r\n"),
		"quoted semicolons": same("\"id\";\"name\"\n\"007\";\"Zoë\"\n\"8\";\"Bo\"\n"),
		"psql -A":           same("id|name\n007|Zoë\n8|Bo\n(2 rows)\n"),
		"blank rows":        same("\n,\nid,name\n\n007,Zoë\n,\n  \n8,Bo\n,\n\n"),
		"empty columns":     same(",id,name,,\n,007,Zoë,,\n,8,Bo\n"),
		"title":             same("People\n" + plain),
		"padded title":      same("People,\n,\n" + plain),
		"title with comma":  same("People, March 2024\n" + plain),
		"several titles":    same("People; all\nExported:,2024-03-01\n\n" + plain),
		"comments":          same("# made by a script, daily\n# do not edit\n" + plain),
		"Ctrl-Z":            same(plain + "\x1a"),
		"Ctrl-Z in line":    same("id,name\n007,Zoë\n8,Bo\x1a"),
		"spaces in header":  same(" id , name \n007,Zoë\n8,Bo\n"),
		"spaces and quotes": same("\"id\", \"name\"\n\"007\", \"Zoë\"\n\"8\", \"Bo\"\n"),
		"JSON Lines":        same("\ufeff{\"id\": \"007\", \"name\": \"Zoë\"}\r\n\r\n{\"id\":\"8\",\"name\":\"Bo\"}"),
		"Windows-1252":      {"id,name\n007,Zo\xeb\n8,Bo\n", people, Options{Encoding: "cp1252"}},
		"no header":         {"007,Zoë\n8,Bo\n", people, Options{HeaderLine: NoHeader, Columns: []string{"id", "name"}}},
		"renamed":           {"\"x\n,a\n007,Zoë\n8,Bo\n", people, Options{HeaderLine: 2, Columns: []string{"id", "name"}}},
		"CSV named TSV":     {plain, people, Options{Name: "a.tsv"}},

		"digits":              {text: `{"n": 12345678901234567890.10, "e": 1E400}`, want: `{"n":12345678901234567890.10,"e":1E400}`},
		"decimal commas":      {text: "a;b\nx;1,5\ny;2,25\n", want: `{"a":"x","b":"1,5"} {"a":"y","b":"2,25"}`},
		"comma in a name":     {text: "a;b, EUR\nx;1,5\n", want: `{"a":"x","b, EUR":"1,5"}`},
		"lists in cells":      {text: "a,b\n1,x;y;z\n2,p;q;r\n", want: `{"a":"1","b":"x;y;z"} {"a":"2","b":"p;q;r"}`},
		"line breaks":         {text: "a,b\r\n\"x\r\n\r\ny\",\" \"\"z\"\" \"\r\n", want: `{"a":"x\r\n\r\ny","b":" \"z\" "}`},
		"stray quotes":        {text: "a,b\n5\" nail,\"Big\" Joe\n", want: `{"a":"5\" nail","b":"\"Big\" Joe"}`},
		"spaces in cells":     {text: "a,b\n x , y\n", want: `{"a":" x ","b":" y"}`},
		"TSV with quotes":     {text: "a\tb\nx\t\"y\n\"\"z\"\"\"\n", want: `{"a":"x","b":"y\n\"z\""}`},
		"TSV without":         {text: "a\tb\n\"x\ty\n\"p\"\tq\n", want: `{"a":"\"x","b":"y"} {"a":"\"p\"","b":"q"}`},
		"TSV, quoted text":    {text: "a\tb\n5\"\t\"y\"\n", want: `{"a":"5\"","b":"\"y\""}`},
		"one column":          {text: "a\n1\n\n2", want: `{"a":"1"} {"a":"2"}`},
		"one column, commas":  {text: "user\nSmith, J\nDoe, A\n", want: `{"user":"Smith, J"} {"user":"Doe, A"}`},
		"one column, some":    {text: "user\nAl\nDoe,A\nBo\n", want: `{"user":"Al"} {"user":"Doe,A"} {"user":"Bo"}`},
		"one column, last":    {text: "user\nAl\nDoe,A\n", want: `{"user":"Al"} {"user":"Doe,A"}`},
		"one column, quoted":  {text: "user\n\"Doe,A\"\n", want: `{"user":"Doe,A"}`},
		"one column, numbers": {text: "p\n1,5\n2,25\n", want: `{"p":"1,5"} {"p":"2,25"}`},
		"one column, title":   {text: "My list\n\nemail\na@b.c\n", want: `{"email":"a@b.c"}`},
		"one column, URLs":    {text: "u\nhttp://a/1,2\nhttp://a/3,4\n", want: `{"u":"http://a/1,2"} {"u":"http://a/3,4"}`},
		"one column, words":   {"a b\nc d\nitem\nx\n", `{"a b":"c d"} {"a b":"item"} {"a b":"x"}`, Options{HeaderLine: 1}},
		"title above words":   {text: "My list\nfoo,bar,baz\nx,y,z\n", want: `{"foo":"x","bar":"y","baz":"z"}`},
		"sparse rows":         {text: "a,b\nx,\n,n/a\n,1\n", want: `{"a":"x","b":""} {"a":"","b":"n/a"} {"a":"","b":"1"}`},
		"years":               {text: "country,2020,2021\nX,1,2\n", want: `{"country":"X","2020":"1","2021":"2"}`},
		"years, rare name":    {text: "Land;2020;2021\nX;1,5;2\n", want: `{"Land":"X","2020":"1,5","2021":"2"}`},
		"years, no data":      {text: "a,2020,2021\nX,NA,-\nY,1,2\n", want: `{"a":"X","2020":"NA","2021":"-"} {"a":"Y","2020":"1","2021":"2"}`},
		"title above years":   {text: "GDP,,\nLand,2021,2020\nX,1,2\n", want: `{"Land":"X","2021":"1","2020":"2"}`},
		"title above a year":  {text: "GDP,\n,\nCountry,2020\nX,1\n", want: `{"Country":"X","2020":"1"}`},
		"years in a row":      {text: "a,b,c\nX,2020,2021\nY,1,2\n", want: `{"a":"X","b":"2020","c":"2021"} {"a":"Y","b":"1","c":"2"}`},
		"pandas":              {text: ",b\n0,x\n1,y\n", want: `{"":"0","b":"x"} {"":"1","b":"y"}`},
		"R":                   {text: "\"\",\"a\",\"b\"\n\"1\",2,3\n", want: `{"":"1","a":"2","b":"3"}`},
		"pivot table":         {text: ",2020,2021\nX,1,2\n", want: `{"":"X","2020":"1","2021":"2"}`},
		"brackets":            {text: "[a],[b]\n1,2\n", want: `{"[a]":"1","[b]":"2"}`},
		"count that is a row": {text: "id\nx\n(1 row)\ny\n", want: `{"id":"x"} {"id":"(1 row)"} {"id":"y"}`},
		"padded":              {"a,b\n1,2\n3\n", `{"a":"1","b":"2"} {"a":"3","b":""}`, Options{PadRows: true}},
		"delimiter chosen":    {"a,b;c\nx,y;z\n", `{"a,b":"x,y","c":"z"}`, Options{Delimiter: ';'}},
		"extra fields":        {"a\n1\n", `{"a":"1","n":1.0}`, Options{Extra: json.RawMessage(`{"n": 1.0}`)}},
		"extra fields only":   {"{}\n", `{"n":1}`, Options{Extra: json.RawMessage(`{"n":1}`)}},
		"no quoting":          {"a,b\n\"x,y\n", `{"a":"\"x","b":"y"}`, Options{Quoting: new(false)}},
	}
}

func TestRowsOfFilesAsProgramsSaveThem(t *testing.T) {
	for name, c := range accepted() {
		t.Run(name, func(t *testing.T) {
			_, rows, err := check(t, c.text, c.options)
			require.NoError(t, err)
			var got []string
			for i, row := range rows {
				got = append(got, string(row.Args))
				assert.Equal(t, fmt.Sprint(i+1), row.Key)
			}
			assert.Equal(t, c.want, strings.Join(got, " "))
		})
	}
}

func TestRefusalsNameTheCause(t *testing.T) {
	testspeed.Slow(t)
	long := strings.Repeat("x", tree.MaxArgsBytes)
	for _, c := range []sample{
		{text: "", want: "is empty"},
		{text: "\ufeff\r\n,,\r\n", want: "is empty"},
		{text: "a,b\n,\n", want: "line 1: the header has no rows"},
		{text: "a,b\n1,2\nx,caf\xe9\n", want: "line 3: undecodable text.*--encoding windows-1252"},
		{text: utf16(unicode.LittleEndian, unicode.IgnoreBOM, "a,b\n1,2\n"), want: "line 1: a NUL byte.*--encoding utf-16le"},
		{text: "a,b;c\nx,y;z\n", want: "line 1: both commas .* and semicolons .*--delimiter"},
		{text: "a,b,a\n1,2,3\n", want: `line 1: column 3 has the same name as column 1, "a".*--columns`},
		{text: ",b,c\n,x,z\n1,y,z\n", want: "line 1: column 1 has no name, and has data on line 3"},
		{text: ",score\nJo,n/a\nAl,3\n", want: "could be the header, or a title"},
		{text: "./a\n./b/c\n", want: "line 1: .* looks like data"},
		{text: "cat.jpg\ndog.jpg\n", want: "line 1: .* looks like data"},
		{text: "ORD-99,Jo\nORD-100,Al\n", want: "line 1: .* looks like data"},
		{text: "1,user,2.5\n2,admin,3.5\n", want: "line 1: .* looks like data"},
		{text: "Jo,2020,2021\nAl,2019,2024\n", want: "line 1: .* looks like data"},
		{text: "a,,c\nx,y,z\n", want: "line 1: column 2 has no name"},
		{text: "a,b\nx,y,z\np,q,r\n", want: "line 2: the row has 3 cells, but the header on line 1 has 2"},
		{text: "a,b\n1,2\n3\n", want: "line 3: the row has 1 cell.*--pad-rows"},
		{text: "a,b\n1,\"x\n2,y\n", want: "line 2: a quote is never closed.*--quotes none"},
		{text: "a,b\n1,\"x\n" + strings.Repeat(long[:999]+"\n", 2_200), want: "line 2: a quote is not closed within"},
		{text: "a,b\n1,\"say \\\"hi\\\"\"\n", want: "line 2: the cell in quotes is followed by"},
		{text: "a\tb\n1\t\"x\n2\ty\"\n", want: "line 2: a quote could begin a cell of several lines.*--quotes"},
		{text: "a,b\n1," + long + "\n", want: "line 2: the row has 1,048,592 bytes"},
		{text: "a,b\n1," + long + long + "\n", want: "line 2: the row is longer"},
		{text: "1,Ann\n2,Bo\n", want: "line 1: .* looks like data.*--header-row 0"},
		{text: "a@b.c\nd@e.f\n", want: "line 1: .* looks like data"},
		{text: "who\nSmith,J\nDoe,A\n", want: "line 1: .* could be the header, or a title.*--header-row 2"},
		{text: "who,,\nx,y,z\np,q,r\n", want: "line 1: .* could be the header, or a title"},
		{text: "a,b\n1,2\n\ufeffa,b\n3,4\n", want: "line 3: the header is repeated"},
		{text: " a | b \n---+---\n 1 | 2\n(1 row)\n", want: "line 2: .*psql --csv"},
		{text: "My list\nfoo,bar\na,b\nc,d\ne\n", want: "could be the header, or a title"},
		{text: "```csv\na\nx\n```\n", want: "code fence"},
		{text: "a\tb\n12\t3\x00\n4\t5\n", want: "line 2: a NUL byte"},
		{text: "Report,Q1\nid,name\n1,A\n", want: "could be the header, or a title"},
		{text: "People\nemail\na@b.c\n", want: "could be the header, or a title"},
		{text: "a,b\nx,y\n\np,q,r\ns,t,u\n", want: "could be the header, or a title"},
		{text: "id,name\n1,A\n\nitem,x,y\n1,2,3\n", want: "could be the header, or a title"},
		{text: "PK\x03\x04\x14\x00", want: `\.xlsx`},
		{text: "\x1f\x8b\x08\x00", want: "gzip"},
		{text: "\x7fELF\x02\x01\x01\x00\x00", want: "not text"},
		{text: "{\n  \"a\": 1\n}\n", want: "line 1: invalid JSON at column 2.*jq -c"},
		{text: "{\"a\":1}\n7\n", want: "line 2: expected a JSON object"},
		{text: `{"a":"\u0000"}`, want: "line 1: .*NUL"},
		{"a;b\n1;2\n", "the header has semicolons but no commas", Options{Delimiter: ','}},
		{"a,b\n1,2\n", "--header-row is 9", Options{HeaderLine: 9}},
		{"id,b\n1,2\n", `no column "ID"; did you mean "id"`, Options{Key: "ID"}},
		{"id,b\n1,2\n,3\n", `line 3: the key in column "id" is empty`, Options{Key: "id"}},
		{"id,b\n1,2\n2,2\n1,3\n", `line 4: the key "1" is also that of line 2`, Options{Key: "id"}},
		{"{\"id\":1}\n{\"id\":\"1\"}\n", `line 2: the key "1" is also that of line 1`, Options{Key: "id"}},
		{"a\n1\n", `--args: the row also has a field "a"`, Options{Extra: json.RawMessage(`{"a":1}`)}},
		{"{}\n{\"a\":2}", `line 2: --args: the row also has`, Options{Extra: json.RawMessage(`{"a":1}`)}},
		{`{"id":null}`, "must be a string or a number", Options{Key: "id"}},
	} {
		_, _, err := check(t, c.text, c.options)
		if assert.Error(t, err, quote(c.text)) {
			assert.Regexp(t, c.want, err.Error())
		}
	}
}

func TestNotesSayWhatWasSkipped(t *testing.T) {
	table, _, err := check(t, "People,\n,\nid,name\n1,A\n,\n2,B\n\n", Options{})
	require.NoError(t, err)
	assert.Equal(t, []string{`skipped line 1, above the header: "People"`, "skipped 1 blank row"}, table.Notes)
	assert.Equal(t, []string{"id", "name"}, table.Columns)
	assert.Equal(t, 3, table.HeaderLine)

	table, _, err = check(t, "\"From:\";\"May\";\n\n;id;name;city\n0;1;A;B\n", Options{})
	require.NoError(t, err)
	assert.Regexp(t, `"\\"From:\\";\\"May\\"".*first column has no name`, strings.Join(table.Notes, " "))

	table, _, err = check(t, "item, price\nA, 1\nTotal, 1\n", Options{})
	require.NoError(t, err)
	assert.Regexp(t, "spaces after commas.*line 3 looks like a total", strings.Join(table.Notes, " "))
}

func TestRepeatedKeyIsFoundInAnyBatch(t *testing.T) {
	text := "id\n"
	for i := range 40 {
		text += fmt.Sprintln(i)
	}
	table, _, err := check(t, text+"17\n", Options{})
	require.NoError(t, err)
	table.options.Key = "id"
	assert.ErrorContains(t, table.checkKeys(t.Context(), 8), `line 42: the key "17" is also that of line 19`)
}

func TestChangedFileYieldsNoChangedRow(t *testing.T) {
	row := strings.Repeat("x", 9_999) + "\n"
	text := "id\n" + strings.Repeat(row, 40)
	for _, changed := range []string{text + row, text[:len(text)-len(row)], text[:len(text)-2] + "y\n"} {
		path := filepath.Join(t.TempDir(), "rows.csv")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		file, err := os.Open(path)
		require.NoError(t, err)
		source, err := NewSource(file)
		require.NoError(t, err)
		table, err := Check(t.Context(), source, Options{})
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, []byte(changed), 0o600))
		var last error
		for got, err := range table.Rows(t.Context()) {
			if last = err; err == nil {
				require.Equal(t, table.First[0].Args, got.Args)
			}
		}
		assert.ErrorIs(t, last, ErrChanged)
		require.NoError(t, file.Close())
	}
}

// FuzzCheck checks that any input gives an error, or rows that are valid args.
func FuzzCheck(f *testing.F) {
	for _, c := range accepted() {
		f.Add(c.text)
	}
	f.Add(`[{"a": 1}, {}]`)
	f.Add(gzipped(peopleCSV))
	f.Fuzz(func(t *testing.T, text string) {
		_, rows, _ := check(t, text, Options{})
		for _, row := range rows {
			require.True(t, json.Valid(row.Args), "%s", row.Args)
			require.NoError(t, validate.Args(row.Args))
		}
	})
}

// FuzzCells checks that the cells that encoding/csv writes are read back unchanged.
func FuzzCells(f *testing.F) {
	f.Add("007", "a \"b\",\r\n c\r")
	f.Add("\"Big\" Joe", ";\t")
	f.Fuzz(func(t *testing.T, a, b string) {
		if strings.ToValidUTF8(a, "")+strings.ToValidUTF8(b, "") != a+b || strings.ContainsAny(a+b, "\x00") || isBlank(a+b) {
			t.Skip("invalid UTF-8 and NUL are refused, and a blank row is skipped")
		}
		var text bytes.Buffer
		require.NoError(t, csv.NewWriter(&text).WriteAll([][]string{{"a", "b"}, {a, b}}))
		_, rows, err := check(t, text.String(), Options{HeaderLine: 1})
		require.NoError(t, err)
		require.Len(t, rows, 1)
		var got map[string]string
		require.NoError(t, json.Unmarshal(rows[0].Args, &got))
		assert.Equal(t, map[string]string{"a": a, "b": b}, got)
	})
}
