package engine_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/coppicehq/coppice/engine"
)

// Health serves an orchestrator's probes. A process that is not ready gets no traffic. One that is not alive is killed,
// which helps if the worker is stuck but not if its database is down.
func ExampleWorker_Health() {
	defer databaseOfExample()()
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, os.Getenv("COPPICE_DATABASE_URL"))
	orExit(err)
	defer pool.Close()
	handlers := engine.NewRegistry()
	engine.MustWork(handlers, engine.NoResult(func(context.Context, *engine.Job[Greet]) error { return nil }))
	client, err := engine.NewClient(pool, engine.ClientConfig{})
	orExit(err)
	worker, err := engine.NewWorker(client, handlers, engine.WorkerConfig{})
	orExit(err)

	probes := http.NewServeMux()
	probes.HandleFunc("/ready", func(w http.ResponseWriter, _ *http.Request) {
		if err := worker.Health().Err(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	})
	probes.HandleFunc("/alive", func(w http.ResponseWriter, _ *http.Request) {
		if stuck := worker.Health().Stuck; len(stuck) > 0 {
			http.Error(w, fmt.Sprint("stuck: ", stuck), http.StatusServiceUnavailable)
		}
	})
	get := func(path string) {
		response := httptest.NewRecorder()
		probes.ServeHTTP(response, httptest.NewRequest(http.MethodGet, path, http.NoBody))
		fmt.Println(path, response.Code)
	}
	get("/ready")
	orExit(worker.Start(ctx))
	get("/ready")
	get("/alive")
	orExit(worker.Stop(ctx))
	get("/ready")
	// Output:
	// /ready 503
	// /ready 200
	// /alive 200
	// /ready 503
}
