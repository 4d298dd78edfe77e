package service_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/coppicehq/coppice/engine/service"
	"github.com/coppicehq/coppice/store"
)

// A declared limit is in force before the first job starts.
func ExampleConfig_limits() {
	defer databaseOfExample()()
	config := service.Config{URL: os.Getenv("COPPICE_DATABASE_URL"), Migrate: true, Handlers: counting()}
	config.Limits = map[string]store.Limit{"smtp": {MaxRunning: 5, Rate: 20}}
	svc, err := service.New(config)
	if err != nil {
		log.Panic(err)
	}
	err = svc.Run(context.Background(), func(ctx context.Context) error {
		limits, err := svc.Client().Store().Limits(ctx, "", 0)
		for _, l := range limits {
			fmt.Println(l.Key, l.MaxRunning, l.Rate)
		}
		return err
	})
	if err != nil {
		log.Panic(err)
	}
	// Output: smtp 5 20
}
