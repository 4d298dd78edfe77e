// Package enginetest tests handlers, and the code that inserts jobs. The guide is docs/guides/testing.md.
//
// # Without a database
//
// [Call] runs one attempt of a handler, or of a finalizer with made-up children, through the worker's own middleware,
// decoding and choice of outcome. It returns an [Attempt].
//
// # With a database
//
// [New] gives a test its own schema, on a private PostgreSQL server that starts and stops by itself. No TestMain is
// needed. The [Env] runs jobs one at a time, with the real claim and settle, and only when the test says so:
//
//   - [Env.Run] and [Env.Drain] run trees to their end, and skip the time of delays and retries.
//   - [Env.RunUntilBlocked], [Env.RunFor] and [Env.Step] stop earlier.
//   - [Env.Advance] skips time without running jobs.
//   - [Env.Inject] makes attempts fail, loses their worker, or delivers a job twice.
//   - [Env.Jobs] and [Env.Tree] return [Jobs], which have the assertions.
//
// # With the application's database
//
// With [Config.Pool], [Config.Tx] or [Config.SQLTx], the Env works on the application's own pool or transaction. [Env.Reset]
// empties Coppice's tables between tests.
//
// Functions that take a testing.TB report to it and stop the test when they fail. Call them from the test's goroutine.
package enginetest
