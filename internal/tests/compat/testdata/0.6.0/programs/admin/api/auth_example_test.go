package api_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/coppicehq/coppice/admin/api"
	"github.com/coppicehq/coppice/admin/console"
	"github.com/coppicehq/coppice/internal/testutil/testdb"
	"github.com/coppicehq/coppice/store"
)

// A program serves the API and the console under /jobs. Users sign in with a token, or once with the login link.
func ExampleChain() {
	db, release := testdb.ForExample()
	defer release()
	st, err := store.New(db.Pool, db.Schema)
	if err != nil {
		log.Panic(err)
	}

	tokens := api.NewTokens(st)
	link := api.NewLoginLink(api.Identity{Actor: "developer", Role: api.RoleAdmin}) // optional; show link.URL to the user
	handler, err := api.New(api.Config{Store: st, Authenticator: api.Chain(tokens, link)})
	if err != nil {
		log.Panic(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/jobs/api/", http.StripPrefix("/jobs", handler))
	mux.Handle("/jobs/login", link)
	mux.Handle("/jobs/", console.Handler())
	server := httptest.NewServer(api.AllowHosts(mux, "ops.example.com"))
	defer server.Close()

	_, token, err := tokens.Create(context.Background(), store.By{Actor: "setup"}, api.Identity{Actor: "ann", Role: api.RoleViewer}, time.Hour)
	if err != nil {
		log.Panic(err)
	}
	request, _ := http.NewRequest(http.MethodPost, server.URL+"/jobs/api/v1/session", nil)
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := server.Client().Do(request)
	if err != nil {
		log.Panic(err)
	}
	_ = response.Body.Close()
	fmt.Println(response.Status, response.Cookies()[0].HttpOnly)
	// Output: 200 OK true
}
