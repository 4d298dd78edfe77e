package cause_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/internal/util/cause"
)

func TestVaryFindsTheMinorityAndNothingElse(t *testing.T) {
	t.Parallel()
	trace := strings.Repeat("  File \"/app/a.py\", line 7, in f\n    f(x)\n", 60)
	for _, c := range []struct{ common, rare, want string }{
		{`pay ID: {"code":"refused","detail":"bank_offline"}`, `pay ID: {"code":"refused","detail":"closed"}`, "bank_offline 990, closed 10"},
		{`{"m":"the bank is offline","id":"ID"}`, `{"m":"the account was closed today","id":"ID"}`, "the bank is offline 990, the account was closed today 10"},
		{`{"m":"account ID is busy"}`, `{"m":"account ID is closed"}`, "busy 990, closed 10"},
		{`{"m":"offline"}`, `{"m":"account ID closed"}`, "offline 990, account 10"},
		{`{"code":"no","id":ID}`, `{"code":"no","fraud":true,"id":ID}`, "id 990, fraud 10"},
		{`body "{\"why\":\"a b\"}"`, `body "{\"why\":\"a c\"}"`, "a b 990, a c 10"},
		{`ID declined with code 91 at 10:15:00 in 2.5s`, `ID declined with code 43 at 11:16:00 in 3s`, "91 990, 43 10"},
		{trace + "KeyError: 'iban'", trace + "KeyError: 'currency'", "iban 990, currency 10"},
		{trace + "TimeoutError: ID", trace + "Fraud: ID", "TimeoutError 990, Fraud 10"},
		{`拒否 ID "停止中"`, `拒否 ID "解約済"`, "停止中 990, 解約済 10"},
		{`order ID: timeout`, `order ID: timeout`, ""},
	} {
		texts := make([]string, 1000)
		for i := range texts {
			text := c.common
			if i/10 == 50 {
				text = c.rare
			}
			texts[i] = strings.ReplaceAll(text, "ID", fmt.Sprint(7000+i))
		}
		var got []string
		for _, p := range cause.Vary(texts) {
			for _, v := range p.Values {
				got = append(got, fmt.Sprint(v.Unquoted(), " ", len(v.Members)))
				_, parsed := cause.CutVariant(p.VariantID("3fa9c2d1-503", v.Text))
				assert.Equal(t, &cause.Variant{Place: p.Place, Hash: cause.ID(v.Text)}, parsed)
			}
		}
		assert.Equal(t, c.want, strings.Join(got, ", "))
	}
}
