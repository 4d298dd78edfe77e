package api_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
)

// signedInUser stands for the application's own sessions.
func signedInUser(*http.Request) (name string, ok bool) { return "alice", true }

// An application mounts the API under a prefix, and identifies callers by its own sessions.
func ExampleNew() {
	db, release := testdb.ForExample()
	defer release()
	st, err := store.New(db.Pool, db.Schema)
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	mux := http.NewServeMux()

	handler, err := api.New(api.Config{
		Store:   st,
		Context: ctx, // cancel it before shutting down the server
		Authenticator: api.AuthenticatorFunc(func(r *http.Request) (api.Identity, error) {
			name, ok := signedInUser(r)
			if !ok {
				return api.Identity{}, api.ErrUnauthenticated
			}
			return api.Identity{Actor: name, Role: api.RoleOperator}, nil
		}),
	})
	if err != nil {
		log.Fatal(err)
	}
	mux.Handle("/ops/jobs/", http.StripPrefix("/ops/jobs", handler))

	request := httptest.NewRequest(http.MethodPost, "/ops/jobs/api/v1/queues/mail/pause", strings.NewReader(`{"reason": "maintenance"}`))
	request.Header.Set("Content-Type", "application/json")
	response := httptest.NewRecorder()
	mux.ServeHTTP(response, request)
	fmt.Print(response.Body)
	// Output: {"queue":"mail","paused":true,"changed":true,"ready":0,"running":0}
}
