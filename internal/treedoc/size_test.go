package treedoc_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/treedoc"
	"github.com/coppicehq/coppice/internal/treedoc/yamldoc"
)

func FuzzJobsAreCountedWithoutDecoding(f *testing.F) {
	const job = `{"kind":"children","args":{"children":[{},"\"{"]},"\u0063hildren":[{"kind":"b","args":[{}],"children":[]},{"kind":"c"}],"meta":{}}`
	for _, seed := range []string{job, "[" + job + "," + job + "]", `{"$schema":"s","jobs":[` + job + "]}", `]["\`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		_, plan, err := treedoc.PlanJob(data)
		if treedoc.IsList(data) {
			plan, err = treedoc.PlanList(data)
		}
		if err == nil {
			require.NoError(t, treedoc.CheckSize(data, 0, len(plan.Specs)))
			require.ErrorContains(t, treedoc.CheckSize(data, 0, len(plan.Specs)-1), "jobs, and the limit is")
		}
	})
}

func TestDocumentsAreRefusedByTheLimitThatTheyExceed(t *testing.T) {
	t.Parallel()
	testspeed.Slow(t)
	deep := strings.Repeat(`{"kind": "a", "children": [`, 5_000) + `{"kind": "a"}` + strings.Repeat("]}", 5_000)
	_, err := treedoc.Parse([]byte(deep))
	require.ErrorContains(t, err, "at most 5000 jobs deep")
	_, err = yamldoc.ToJSON(deep, 64<<20)
	require.ErrorContains(t, err, "at most 5000 jobs deep")
	_, err = yamldoc.ToJSON("args: {"+strings.Repeat("a,", 4_000_000)+"}", 64<<20)
	require.ErrorContains(t, err, "more than 3000000 keys and values")
}
