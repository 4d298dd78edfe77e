package engine_test

import (
	"context"
	"fmt"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/store"
	"github.com/coppicehq/coppice/tree"
)

type Capture struct{ Order int }

func (Capture) Kind() string { return "capture" }

// A user is blocked for as long as a job from the checkout is live or dead.
func Example_impact() {
	defer databaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)

	err = client.Store().SetImpacts(ctx, map[string]tree.Impact{
		"checkout":     tree.ImpactBlocking,
		"search-index": tree.ImpactDegraded,
		"analytics":    tree.ImpactNone,
	}, store.By{Actor: "shop"})
	orExit(err)

	receipt, err := client.Insert(ctx, tree.New(Capture{Order: 1017}, tree.Subject("user:42"), tree.Origin("checkout")))
	orExit(err)

	user, err := client.Store().SubjectImpact(ctx, "user:42")
	orExit(err)
	fmt.Println(user.Impact)

	_, err = client.Cancel(ctx, receipt.ID, engine.ScopeJob, engine.By{Actor: "shop"})
	orExit(err)
	user, err = client.Store().SubjectImpact(ctx, "user:42")
	orExit(err)
	fmt.Println(user.Impact)
	orExit(client.Close(ctx))
	// Output:
	// blocking
	// none
}
