package api_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/testutil/storetest"
	"github.com/coppicehq/coppice/tree"
)

func TestABulkRetryAddsUpAndHasOutcomesWithoutAReaper(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	w := f.Worker()
	f.MustInsert(storetest.Tree(storetest.Tasks(3, tree.Queue("mail"))...))
	f.Kill(w, "mail", 3)
	spec := storetest.RetryAll()
	spec.Pace = 1 // the first step has one entry, and restores the others along with it
	id := f.MustStartBulk(spec).ID
	get := func() view.Bulk { return decode[view.Bulk](f.get(fmt.Sprint("/bulks/", id))) }
	f.MustStepBulk(id)
	b := get()
	require.Equal(t, [4]int64{3, 3, 0, 1}, [4]int64{b.Matched, b.Processed, b.Left, b.Done})
	require.Eventually(t, func() bool { return get().Outcomes != nil }, time.Minute, 10*time.Millisecond)
	require.EqualValues(t, 3, get().Outcomes.Live)

	f.CompleteNext(w, "mail", 3)
	require.Eventually(t, func() bool { return get().Outcomes.Completed == 3 }, time.Minute, 50*time.Millisecond)
}
