package where_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/store/base/where"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
)

func TestValuesThatWouldBeMisreadAreRefused(t *testing.T) {
	t.Parallel()
	for want, conditions := range map[string][]string{
		"YYYY-MM-DD": {
			"args.day<today", "args.day<31.03.2026", "root.args.day>=Yesterday", "args.day<03/31/2026", "args.day<31-03-2026", "args.day<2026-3-1",
			"args.day<2026-31-03", "args.day<March 31", "key<31 Mar 2026", "args.day<last week", "args.day<$TODAY", "args.day<today-1d",
		},
		"no wildcards":  {"kind!=mail%", "kind=%mail", "queue!=a*b", "args.day!=2026-03%", "error!~timeout%", "args.to!=%@example.com"},
		"single quotes": {`args!~"C:\tmp"`, `args.path!=["a","C:\new"]`},
	} {
		for _, text := range conditions {
			_, err := where.Parse([]string{text})
			assert.ErrorContains(t, err, want, text)
			_, err = where.Parse(where.FromStored([]string{text}))
			assert.NoError(t, err, "an operation that has started goes on")
		}
	}
	_, err := where.Parse([]string{
		`args.day<"today"`, "args.day<2026-03", "args.day<2026/03/31", "args.name<m", "args.name<mary", "args.v<1.2.3", "args.day=31.03.2026",
		"args.rate!=50%", "error!~disk 100%", "log~CPU%", `kind!="mail%"`, `args~'C:\tmp'`, `args~"C:\\tmp"`, where.Format("key", where.Equal, "C:\tmp"),
	})
	require.NoError(t, err)
	require.Equal(t, []string{`kind!="mail%"`, "id>1"}, where.FromStored([]string{"kind!=mail%", "id>1"}))
}

func TestEscapesAndCommitsDoNotChangeWhatIsSelected(t *testing.T) {
	t.Parallel()
	d := open(t, storetest.New(t).DB)
	d.insertJob(where.DeadJobs, 1, columns{"args": `{"to":["C:\\tmp\\","say \"hi\""]}`, "app_version": "4821907"})
	d.insertJob(where.DeadJobs, 2, columns{"args": `{"to":"D:\\tmp"}`, "app_version": "7.32"})
	d.insertJob(where.DeadJobs, 3, columns{"app_version": "8"})
	d.insertLog(1, 1, "failed", `{"text":"order \u001b[32maccepted"}`)
	for text, want := range map[string][3]truth{
		`args!~C:\tmp`:        {no, yes, yes},
		`args.to~c:\tmp\`:     {yes, no, no},
		`args!~say "hi"`:      {no, yes, yes},
		`args~C:\\tmp`:        {yes, no, no},
		`version>=7.31`:       {unknown, yes, yes},
		`version>=7`:          {unknown, yes, yes},
		`version<4821908`:     {yes, unknown, yes},
		`log!~order accepted`: {no, yes, yes},
	} {
		got := d.evaluate(text)
		assert.Equal(t, want, [3]truth{got[1], got[2], got[3]}, text)
	}
}
