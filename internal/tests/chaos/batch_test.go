//go:build unix

package chaos_test

import (
	"context"
	"fmt"
	"os"
	"testing"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// riskyBatchJob may end its process from a batch handler.
type riskyBatchJob struct{ Crashes, Endless bool }

func (riskyBatchJob) Kind() string { return "risky_batch" }

func runRiskyBatch(_ context.Context, jobs []*engine.Job[riskyBatchJob]) (engine.BatchResults[int], error) {
	results := engine.BatchResults[int]{}
	for _, job := range jobs {
		if job.Args.Crashes {
			os.Exit(3)
		}
		results[job.ID] = engine.BatchResult[int]{Value: 1}
	}
	return results, nil
}

func TestJobThatCrashesItsBatchDiesAlone(t *testing.T) {
	t.Parallel()
	for _, attempts := range []int{2, 4} { // with one, a crash also kills jobs whose outcomes are not yet written
		t.Run(fmt.Sprint(attempts, " attempts"), func(t *testing.T) {
			t.Parallel()
			nodes := make([]*tree.Node, 20)
			for i := range nodes {
				nodes[i] = tree.New(riskyBatchJob{Crashes: i == 3}, tree.MaxAttempts(attempts))
			}
			requireOnlyCulpritsDie(t, nodes, 1)
		})
	}
}
