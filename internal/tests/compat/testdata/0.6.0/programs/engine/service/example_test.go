package service_test

// README.md shows what follows, up to the next mark, as a program of its own.

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/tree"
)

type CountWords struct{ Text string }

func (CountWords) Kind() string { return "count_words" }

type Report struct{ Title string }

func (Report) Kind() string { return "report" }

func main() {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(_ context.Context, job *engine.Job[CountWords]) (int, error) {
		return len(strings.Fields(job.Args.Text)), nil
	})
	engine.MustFinalize(handlers, func(ctx context.Context, job *engine.Job[Report], kids *engine.Children) (string, error) {
		total := 0
		for kid, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return "", err
			}
			total += kid.Value
		}
		return fmt.Sprintf("%s: %d words in %d texts", job.Args.Title, total, kids.Completed), nil
	})

	svc, err := service.New(service.Config{URL: os.Getenv("COPPICE_DATABASE_URL"), Migrate: true, Handlers: handlers})
	if err != nil {
		log.Fatal(err)
	}
	err = svc.Run(context.Background(), func(ctx context.Context) error { // jobs run until this function returns
		job, err := svc.Client().Insert(ctx, tree.New(Report{"Poems"}).Add(
			tree.New(CountWords{"the woods are lovely"}), tree.New(CountWords{"dark and deep"})))
		if err != nil {
			return err
		}
		report, err := engine.Wait[string](ctx, svc.Client(), job.ID)
		fmt.Println(report)
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
}

// That is all of it.

func Example() {
	defer databaseOfExample()()
	main()
	// Output: Poems: 7 words in 2 texts
}
