package engine_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// Cancelling a tree ends its jobs, and records the actor and reason.
func ExampleClient_Cancel() {
	client, stop := workerOfExample(siteHandlers())
	defer stop()
	ctx := context.Background()
	receipt, err := client.Insert(ctx, tree.New(Site{"example.org"}).Add(tree.New(Page{"/"}, tree.Delay(time.Hour))))
	orExit(err)

	result, err := client.Cancel(ctx, receipt.ID, engine.ScopeTree, engine.By{Actor: "ann", Reason: "wrong site"})
	orExit(err)
	fmt.Println(result.Cancelled, "jobs cancelled")

	_, err = engine.Wait[int](ctx, client, receipt.ID)
	var cancelled *engine.CancelledError
	if errors.As(err, &cancelled) {
		fmt.Printf("by %s: %s\n", cancelled.Actor, cancelled.Why)
	}
	// Output:
	// 2 jobs cancelled
	// by ann: wrong site
}
