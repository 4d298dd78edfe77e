package pipeline_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/pipeline"
	"github.com/coppicehq/coppice/internal/testutil/testcheck"
	"github.com/coppicehq/coppice/tree"
)

// Report is the args of a pipeline.
type Report struct{ Text string }

func (Report) Kind() string { return "report" }

func listLines(_ context.Context, job *engine.Job[Report], _ engine.None) ([]string, error) {
	return strings.Split(job.Args.Text, "\n"), nil
}

func countWords(_ context.Context, _ *engine.Job[Report], line string) (int, error) {
	return len(strings.Fields(line)), nil
}

func sum(ctx context.Context, _ *engine.Job[Report], counts *pipeline.Results[int]) (int, error) {
	total := 0
	for count, err := range counts.All(ctx) {
		if err != nil {
			return 0, err
		}
		total += count.Value
	}
	return total, nil
}

func publish(_ context.Context, _ *engine.Job[Report], total int) (string, error) {
	return fmt.Sprintf("%d words", total), nil
}

func Example() {
	defer testcheck.DatabaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	handlers := engine.NewRegistry()

	lines := pipeline.Then(pipeline.New[Report](), "list", listLines)
	counts := pipeline.Each(lines, "count", countWords, tree.MaxAttempts(3), tree.Tolerate(1))
	total := pipeline.Merge(counts, "sum", sum)
	report := pipeline.Then(total, "publish", publish, tree.Group("site"))
	report.MustRegister(handlers)

	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)
	orExit(worker.Start(ctx))
	receipt, err := client.Insert(ctx, report.Node(Report{"one two\nthree"}))
	orExit(err)
	text, err := report.Wait(ctx, client, receipt.ID)
	orExit(err)
	fmt.Println(text)
	orExit(worker.Stop(ctx))
	orExit(client.Close(ctx))
	// Output: 3 words
}

func orExit(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
