package engine_test

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

type Site struct{ URL string }

func (Site) Kind() string { return "site" }

type ListPages struct{ URL string }

func (ListPages) Kind() string { return "list_pages" }

type ListAll struct{}

func (ListAll) Kind() string { return "list_all" }

type ListPart struct {
	Site tree.ID
	Path string
}

func (ListPart) Kind() string { return "list_part" }

// sitePages yields a job, with a key, for each page under prefix.
func sitePages(prefix string) iter.Seq2[*tree.Node, error] {
	return func(yield func(*tree.Node, error) bool) {
		for i := range 3 {
			path := fmt.Sprint(prefix, "/", i)
			if !yield(tree.New(Page{path}, tree.Key(path)), nil) {
				return
			}
		}
	}
}

// siteHandlers returns handlers with which a site counts its pages.
func siteHandlers() *engine.Registry {
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, func(context.Context, *engine.Job[Page]) (int, error) { return 1, nil })
	engine.MustFinalize(handlers, func(ctx context.Context, _ *engine.Job[Site], kids *engine.Children) (int, error) {
		total := 0
		for kid, err := range engine.Results[int](ctx, kids) {
			if err != nil {
				return 0, err
			}
			total += kid.Value
		}
		return total, nil
	})
	return handlers
}

// A stream adds children from an iterator, and seals their parent at its end.
func ExampleClient_Stream() {
	client, stop := workerOfExample(siteHandlers())
	defer stop()
	ctx := context.Background()
	paths := []string{"/", "/about"}

	children := func(yield func(*tree.Node, error) bool) {
		for _, path := range paths { // or the rows of a query, or the lines of a file
			if !yield(tree.New(Page{path}, tree.Key(path)), nil) {
				return
			}
		}
	}
	streamed, err := client.Stream(ctx, tree.New(Site{"example.org"}), children)
	orExit(err)

	total, err := engine.Wait[int](ctx, client, streamed.ID)
	orExit(err)
	fmt.Println(total, "pages")
	// Output: 2 pages
}

// A job stays open, and its first child streams the other children to it.
func ExampleFanOutOpen() {
	handlers := siteHandlers()
	engine.MustWork(handlers, engine.NoResult(func(_ context.Context, job *engine.Job[Site]) error {
		return engine.FanOutOpen(0, tree.New(ListPages{job.Args.URL}))
	}))
	engine.MustWork(handlers, engine.NoResult(func(ctx context.Context, job *engine.Job[ListPages]) error {
		_, err := job.Client().ContinueStream(ctx, job.ParentID, sitePages(job.Args.URL)) // seals the parent
		var closed *engine.NotOpenError
		if errors.As(err, &closed) && closed.Sealed {
			err = nil // an earlier attempt finished the stream; pages that are new since then are left out
		}
		return err
	}))

	fmt.Println(resultOfExample[int](handlers, tree.New(Site{"example.org"})), "pages")
	// Output: 3 pages
}

// Several producers stream children to one job, and a finalizer above them seals it.
func ExampleClient_AddStream() {
	handlers := siteHandlers()
	engine.MustWork(handlers, engine.NoResult(func(_ context.Context, job *engine.Job[Site]) error {
		return engine.FanOutOpen(0, tree.New(ListAll{}).Add(
			tree.New(ListPart{job.ID, "/blog"}), tree.New(ListPart{job.ID, "/shop"})))
	}))
	engine.MustWork(handlers, engine.NoResult(func(ctx context.Context, job *engine.Job[ListPart]) error {
		_, err := job.Client().AddStream(ctx, job.Args.Site, sitePages(job.Args.Path)) // does not seal
		return err
	}))
	engine.MustFinalize(handlers, engine.NoResultFinalizer(func(ctx context.Context, job *engine.Job[ListAll], _ *engine.Children) error {
		return job.Client().Seal(ctx, job.ParentID)
	}))

	fmt.Println(resultOfExample[int](handlers, tree.New(Site{"example.org"})), "pages")
	// Output: 6 pages
}
