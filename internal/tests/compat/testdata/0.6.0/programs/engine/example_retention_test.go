package engine_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/coppicehq/coppice/dlq"
)

// A queue keeps its dead letters for 30 days, and its finished jobs for one.
func Example_retention() {
	handlers := greetHandlers()
	client, stop := workerOfExample(handlers)
	defer stop()
	ctx := context.Background()

	letters, by := dlq.New(client.Store()), dlq.By{Actor: "ann"}
	changed, err := letters.SetRetention(ctx, by, "mail", 30*24*time.Hour)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(changed)
	changed, err = client.Store().SetHistoryRetention(ctx, "mail", new(24*time.Hour), by)
	fmt.Println(changed, err)
	// Output:
	// true
	// true <nil>
}
