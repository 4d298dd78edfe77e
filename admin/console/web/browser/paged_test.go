package browser_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

type customerExport struct{}

func (customerExport) Kind() string { return "customers.export" }

// No worker takes the children of the second page, so the job stays there.
func testPagedJob(t *testing.T, s *site, b *tab) {
	t.Helper()
	reg := engine.NewRegistry()
	engine.MustPaged(reg, func(_ context.Context, _ *engine.Job[customerExport], after int) (children []*tree.Node, next int, _ error) {
		for range after / 100 {
			children = append(children, tree.New(anyJob{"customer.export", "{}"}, tree.Queue("unserved")))
		}
		return children, after + 500, nil
	}, func(context.Context, *engine.Job[customerExport], *engine.Children) (int, error) { return 0, nil })
	worker, err := engine.NewWorker(s.Client, reg, engine.WorkerConfig{Queues: map[string]engine.QueueConfig{"paging": {MaxRunning: 1}}})
	require.NoError(t, err)
	ctx := context.WithoutCancel(t.Context())
	require.NoError(t, worker.Start(ctx))
	t.Cleanup(func() { assert.NoError(t, worker.Stop(ctx)) })
	receipt, err := s.Client.Insert(ctx, tree.New(customerExport{}, tree.Queue("paging")))
	require.NoError(t, err)

	b.visit(fmt.Sprint("/trees/", receipt.ID))
	b.see("customers.export has read 2 pages with 5 items so far. Cursor: 1000")
	b.see("0 jobs completed so far")
	b.screenshot("paged-tree")
	b.visit(fmt.Sprint("/jobs/", receipt.ID))
	b.see("Children so far")
	b.see("2 pages with 5 items so far")
	b.screenshot("paged-job")
}
