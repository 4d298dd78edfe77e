package enqueue_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/internal/validate"
	"github.com/coppicehq/coppice/tree"
)

// On random strings of escapes, the check rejects exactly those that PostgreSQL cannot convert to text.
func TestCheckJSONAgreesWithPostgreSQL(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	pieces := []string{
		`\u0000`, `\ud83d`, `\ude00`, `\uDFFF`, `\uD800`, `\udbff\udfff`, `\\`, `\\u0000`, `\"`, `\/`, `\n`, `a`, `u0000`, `木`, `\ufffd`,
		`\u0001`, "\u2028", `\uffff`, `{`, `\u00E4`, "\x7f",
	}
	var accepted, rejected int
	rapid.Check(t, func(rt *rapid.T) {
		text := `"` + strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 8).Draw(rt, "pieces"), "") + `"`
		require.True(rt, json.Valid([]byte(text)))
		var same bool
		err := in.DB.Pool.QueryRow(t.Context(), `SELECT $1::text::json::text = $1::text AND $1::text::json #>> '{}' IS NOT NULL`,
			text).Scan(&same)
		if validate.JSON([]byte(text), tree.MaxArgsBytes) == nil {
			accepted++
			require.NoError(rt, err, text)
			require.True(rt, same)
			p := storetest.PlanOf(t, tree.New(storetest.Raw(text)))
			out, err := in.Insert(t.Context(), p)
			require.NoError(rt, err)
			row, err := in.Job(t.Context(), out[0].ID)
			require.NoError(rt, err)
			require.Equal(rt, string(p.Specs[0].Args), string(row.Args))
		} else {
			rejected++
			require.Error(rt, err, text)
		}
	})
	t.Logf("%d accepted, %d rejected", accepted, rejected)
	require.Positive(t, min(accepted, rejected))
}

func TestArgsOfMaxSizeAndDepthAreStored(t *testing.T) {
	t.Parallel()
	in := storetest.NewInserter(t)
	deep := strings.Repeat(`{"a":[`, tree.MaxJSONDepth/2) + strings.Repeat("]}", tree.MaxJSONDepth/2)
	large := `"` + strings.Repeat("x", tree.MaxArgsBytes-2) + `"`
	for _, text := range []string{deep, large} {
		row, err := in.Job(t.Context(), in.MustInsert(tree.New(storetest.Raw(text)))[0].ID)
		require.NoError(t, err)
		require.Equal(t, text, string(row.Args))
	}
}
