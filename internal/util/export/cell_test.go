package export

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestNoSeparatorBeginsAFormula(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		value any
		want  string
	}{
		{"a;=1+1;b", `"a;'=1+1;b"`},
		{"=1;-2+3\t@A1\n+A1", "\"'=1;'-2+3\t'@A1\n'+A1\""},
		{`a; "=1`, `"a; ""'=1"`},
		{"a;'=1", `"a;''=1"`},
		{"a\n- SUM(A1)", "\"a\n'- SUM(A1)\""},
		{[]string{"a;=1;b"}, `"[""a\u003b=1;b""]"`},
		{"a;b;-2; --force\n- milk (1 l)\n---", "\"a;b;-2; --force\n- milk (1 l)\n---\""},
		{"a=1", "a=1"},
	} {
		var out strings.Builder
		w := NewWriter(&out, CSV, "id", "text")
		require.NoError(t, w.Finish(w.Write(1, c.value)))
		assert.Equal(t, "id,text\n1,"+c.want+"\n", out.String())
	}
}
