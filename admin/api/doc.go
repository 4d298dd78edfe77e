// Package api serves Coppice's HTTP API: JSON under /api/v1, described by the OpenAPI 3.1 document at
// /api/v1/openapi.json, and the probes /healthz and /readyz. See docs/reference/api.md.
//
//	handler, err := api.New(api.Config{Store: client.Store(), Authenticator: authenticator})
//	mux.Handle("/ops/jobs/", http.StripPrefix("/ops/jobs", handler))
//
// Every request except the probes goes through the [Authenticator]. Only remote workers receive the data of hidden queues.
//
// # Adding a route
//
// Each resource has a file with a function that registers its operations, which routes.go calls:
//
//	register(s, operation{
//		ID: "listDeadLetters", Method: http.MethodGet, Path: "/dead-letters", Roles: readers, Scoped: true,
//		Summary: "List dead letters",
//	}, listDeadLetters)
//
//	func listDeadLetters(ctx context.Context, c *call, in *listDeadLettersInput) (view.DeadLetterPage, error)
//
// The input is a huma input struct, with path and query tags and a Body field. It embeds the shared types of
// internal/param: Page, DeadFilter, Action and DeadSelection. The output is the body, a type of internal/operator/view. Errors
// of the library become problems (problem.go); wrap any other error about the input with invalid.
//
// A change that the command line makes too belongs in internal/operator/ops, and its handler only plans and applies it.
//
// The call has the redacted store and the actor (call.go). A caller that is limited to queues is refused unless the
// operation is Scoped, in which case its handler must apply the checks in scope.go. Tests use fixture_test.go.
// Afterwards, update docs/openapi.json:
//
//	make generate
package api
