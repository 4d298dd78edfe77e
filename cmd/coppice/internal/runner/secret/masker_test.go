package secret

import (
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	keyLine = "bWFkZSB1cCBmb3IgdGhl/IHRlc3RzIG9mIHRoZSB+tYXNrZXIsIG5vIGtleSBhdCBh"
	key     = "-----BEGIN TEST KEY-----\n" + keyLine + "\nbGw=\n-----END TEST KEY-----\n"
	account = "{\n  \"project_id\": \"shop-4711\",\n  \"token_uri\": \"https://example.com/token\",\n  \"db\": [{\"password\": \"plum-tree\"}],\n" +
		`  "private_key": "-----BEGIN TEST KEY-----\n` + keyLine + `\nbGw=\n-----END TEST KEY-----\n"` + "\n}"
)

func maskerOf(values ...string) *Masker {
	m := new(Masker)
	for _, value := range values {
		m.Add("TOKEN=" + value)
	}
	return m
}

// stream masks a text in writes of the sizes that a function chooses.
func stream(m *Masker, text string, size func() int) string {
	var out strings.Builder
	w := m.Writer(&out)
	for text != "" {
		n, _ := w.Write([]byte(text[:min(size(), len(text))]))
		text = text[n:]
	}
	_ = w.Flush()
	return out.String()
}

func oneByte() int { return 1 }

func TestEveryFormOfASecretIsFound(t *testing.T) {
	t.Parallel()
	for value, forms := range map[string][]string{
		"/plum tree+1": {
			"%2Fplum+tree%2B1", "/plum%20tree%2b1", "%252F%70lum%2520tree%252B1", `/plum\ tree\u002B1`, "&#x2F;plum tree&#43;1",
			"/\x1b[01;31m\x1b[Kplum\x1b[m tree+1", "/plum\n    tree+1", "%252Fplum%2Btree%252B1",
		},
		`it's "a\b" <c`: {
			`it\'s "a\\b" <c`, `it'\''s "a\b" <c`, `it'"'"'s "a\b" <c`, `it's \\\"a\\\\b\\\" \\u003cc`, `it''s ""a\b"" <c`,
			`it&#39;s &quot;a\b&quot; &lt;c`, "its ab <c",
		},
		"äpfel🍏": {
			`\u00e4pfel\ud83c\udf4f`, `\xe4pfel\U0001f34f`, `\xc3\xa4pfel\xf0\x9f\x8d\x8f`, `\303\244pfel\360\237\215\217`, "%C3%a4pfel🍏",
		},
		"plum\r\n":     {"p\x00l\x00u\x00m"},
		"50%25\xffoff": {"50%2525%FFoff", "50%\xffoff"},
		"ab\ncd\nef":   {"ab\r\ncd\r\nef", "ab cd ef", `ab\ncd\nef`, "ab%0Acd%0Aef", "ab%5Cncd%5Cnef"},
		key:            {keyLine, "bGw="},
		account:        {keyLine, "plum-tree", strings.TrimSpace(key)},

		strings.ReplaceAll(key, "\n", `\n`): {keyLine},

		"postgres://app:%21pl%40um+1@db/shop":           {"%21pl%40um+1", "!pl@um+1", "!pl%40um%2B1"},
		"postgres://app:p/l@u#m%@db/shop":               {"p/l@u#m%"},
		"postgres://app:pl:um@a:1,b:2/shop?as=a@b":      {"pl:um"},
		"redis://:plum@a,redis://:pear@b":               {"plum", "pear"},
		"cloud://app:plum~tree?tenant=1":                {"plum~tree"},
		"app:plum@tcp(db:3306)/shop":                    {"plum"},
		"jdbc:postgresql://db/?password=pl%2Fum&a=":     {"pl/um"},
		`host=db password = 'pl\'u m' user=app`:         {"pl'u m"},
		"password=pl;um host=db":                        {"pl;um"},
		"Server=db; Pwd={pl;u}}m};AccountKey=pe ar":     {"pl;u}m", "pe ar"},
		"USER=app\nAPI_TOKEN=plum":                      {"plum"},
		"Bearer plum":                                   {"plum"},
		"https://example.com/hook/plum-pear-quince-fig": {"/hook/plum-pear-quince-fig"},
		"https://plum-pear-quince-fig-lime@example.com": {"plum-pear-quince-fig-lime"},
		"id:Plum0Pear1Quince2Fig3Lime":                  {"Plum0Pear1Quince2Fig3Lime"},
	} {
		m := maskerOf(value)
		for _, form := range append(forms, strings.TrimSpace(value)) {
			text := "got '" + form + "'\n"
			assert.Equal(t, "got '[redacted]'\n", m.Mask(text), form)
			assert.Equal(t, "got '[redacted]'\n", stream(m, text, oneByte), form)
			assert.ErrorContains(t, m.CheckReader(iotest.OneByteReader(strings.NewReader(text))), "the secret TOKEN;", form)
		}
	}
}

func TestBase64IsFoundInEveryAlignment(t *testing.T) {
	t.Parallel()
	m := maskerOf("plum-tree", "https://robot:pear@example.com")
	for _, text := range []string{"plum-tree", "plum-tree\n", ":plum-tree", "a:plum-tree!", "robot:pear"} {
		assert.Regexp(t, `^.{0,3}\[redacted\].{0,4}$`, m.Mask(base64.StdEncoding.EncodeToString([]byte(text))), text)
	}
	long := base64.StdEncoding.EncodeToString([]byte(keyLine))
	assert.Equal(t, mark, maskerOf(keyLine).Mask(long[:76]+"\n"+long[76:]))
}

func TestTheStartOfATokenIsMaskedButRefusesNothing(t *testing.T) {
	t.Parallel()
	m := maskerOf("plum-pear-quince-fig", "https://example.com/?key=lime")
	const text = "plum-pear-quin... plum-pear https://example.com/"
	assert.Equal(t, "[redacted]... plum-pear https://example.com/\n", stream(m, text+"\n", oneByte))
	assert.NoError(t, m.CheckReader(strings.NewReader(text)))
}

func TestOrdinaryTextStays(t *testing.T) {
	t.Parallel()
	m := maskerOf("", " ", "a", key, account, "postgresql://u:postgres@localhost:5432/orders?sslmode=disable", "amqp://guest:guest@mq",
		"mysql://root:@db", "ftp://me:x@host", "user=shop password=shop use_token=true", "https://example.com/api/v1")
	const text = `{"project_id": "shop-4711", "ok": true} -----BEGIN TEST KEY----- a guest of postgres, x, ` +
		`localhost:5432 orders root disable /api/v1 100% \u12 &amp`
	assert.Equal(t, text, stream(m, text, oneByte)) //nolint:testifylint // the text only begins like JSON
	assert.NoError(t, m.CheckReader(strings.NewReader(text)))
	assert.Equal(t, "guest[redacted]other me[redacted]other [redacted]", m.Mask("guest:guest@other me:x@other password=shop"))
	assert.Equal(t, text, stream(nil, text, oneByte)) //nolint:testifylint // the text only begins like JSON
}

func TestOverlappingSecretsLeaveNothing(t *testing.T) {
	t.Parallel()
	m := maskerOf("plum", "plum-tree", "tree-house", "abab")
	assert.Equal(t, "[redacted] [redacted]-t [redacted].", stream(m, "plum-tree-house plum-t ababab.", oneByte))
	assert.Equal(t, mark, maskerOf("house-door").Join(m).Mask("tree-house-door"))
}

func TestAStreamThatEndsWithinASecretIsMasked(t *testing.T) {
	t.Parallel()
	m := maskerOf("plum-tree")
	for text, want := range map[string]string{"a plum-tr": "a [redacted]", "a plum%2": "a [redacted]", "a pl": "a pl"} {
		assert.Equal(t, want, stream(m, text, oneByte))
		assert.Equal(t, "a ", m.MaskStart(text))
		assert.NoError(t, m.Check([]byte(text)))
	}
}

func TestAWriterHoldsLittleAndLearnsNewSecrets(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	m := new(Masker)
	w := m.Writer(&out)
	m.Add("A=plum tree", "B=x"+strings.Repeat(`\`, 30)+" y")
	padded := "plum" + strings.Repeat(" ", 3000) + "x" + strings.Repeat(`\`, 3000) + "plum" + strings.Repeat("'", 3000)
	fmt.Fprint(w, "plum tree", padded)
	assert.Equal(t, mark+padded, out.String())
}

func TestSplitsAndEscapesDoNotChangeWhatIsMasked(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	word := func(letters int) string {
		alphabet := []rune(`abu25%\'"&;+é`)
		text := make([]rune, letters)
		for i := range text {
			text[i] = alphabet[random.IntN(len(alphabet))]
		}
		return string(text)
	}
	for range 100 {
		values := []string{word(2) + "§" + word(3), word(3) + "§" + word(9)}
		m := maskerOf(values...)
		var text strings.Builder
		for range 20 {
			text.WriteString(word(random.IntN(6)))
			for _, c := range []byte(values[random.IntN(2)]) {
				fmt.Fprintf(&text, []string{"%s", "%s", "%%%x", "%%%X", `\x%x`}[random.IntN(5)], []byte{c})
			}
		}
		text.WriteString(".")
		want := m.Mask(text.String())
		require.NotContains(t, want, "\xa7", values) // the second byte of §
		require.NotContains(t, want, "7", values)
		for _, longest := range []int{1, 3, 40} {
			require.Equal(t, want, stream(m, text.String(), func() int { return 1 + random.IntN(longest) }), values)
		}
	}
}

func FuzzAnyValueIsMaskedInAnyText(f *testing.F) {
	f.Add("a://b:c%2@d?key='e", `\ud83c%25&#`)
	f.Add(account, "{")
	f.Fuzz(func(t *testing.T, value, around string) {
		m := maskerOf(value)
		text := around + value + around
		assert.Equal(t, stream(m, text, func() int { return len(text) }), stream(m, text, oneByte))
		if !IsTooShort(value) {
			assert.Error(t, m.Check([]byte(text)))
		}
	})
}

func BenchmarkWriter(b *testing.B) {
	for _, log := range []struct{ name, line string }{
		{"plain", "2026-03-10 02:30:01 INFO copied 5000 rows of public.orders to the warehouse in 0.8s\n"},
		{"escaped", `{"message": "GET \"/orders?day=2026%2F03%2F10&shop=k\u00f6ln\"\n", "path": "C:\\data\\orders"}` + "\n"},
	} {
		for _, count := range []int{0, 1, 100} {
			b.Run(fmt.Sprintf("%s/%d secrets", log.name, count), func(b *testing.B) {
				m := new(Masker)
				random := rand.New(rand.NewPCG(1, 2))
				for range count {
					m.Add(fmt.Sprintf("URL=postgres://app:%x@db/shop", random.Uint64()))
				}
				text := []byte(strings.Repeat(log.line, 400))
				w := m.Writer(io.Discard)
				b.SetBytes(int64(len(text)))
				for b.Loop() {
					_, _ = w.Write(text)
				}
			})
		}
	}
}
