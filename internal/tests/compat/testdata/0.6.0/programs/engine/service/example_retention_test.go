package service_test

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/coppicehq/coppice/engine/service"
)

func ExampleRetention() {
	defer databaseOfExample()()
	handlers := counting()
	svc, err := service.New(service.Config{
		URL: os.Getenv("COPPICE_DATABASE_URL"), Migrate: true, Handlers: handlers,
		Retention: map[string]service.Retention{"mail": {Dead: 30 * 24 * time.Hour, History: 24 * time.Hour}},
	})
	if err != nil {
		log.Fatal(err)
	}
	err = svc.Run(context.Background(), func(ctx context.Context) error {
		stored, err := svc.Client().Store().Retention(ctx, "mail")
		fmt.Println(stored.Dead, stored.History)
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: 720h0m0s 24h0m0s
}
