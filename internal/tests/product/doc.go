// Package product tests Coppice's features together, through public interfaces only.
//
// Each seed makes one scenario: it selects some features, inserts random trees that use them, and applies random actions
// of workers and operators. Every start of a handler is compared with what the scenario has done so far. At the end, each
// live job must have a true explanation, and must end once an operator has removed what it waits for.
//
// A scenario does one thing at a time, so its seed reproduces it. Go handlers run in the test kit, which also skips time.
// Attempts overlap, with each other and with the operator, because the remote worker keeps its claims between actions.
// Races between transactions are left to the tests of the protocols and to package chaos.
//
// A ledger outside Coppice records what handlers have done and what the operator has decided. It does not consult the table
// of end states. Across a tree, its reruns and its repeated imports, it requires that:
//
//   - no once-only effect happens twice without an explicit decision;
//   - a retry has an error if it leaves such a decision open, and none if it has done the selected work;
//   - nothing dismissed runs, and nothing kept disappears;
//   - no result mixes the inputs of two runs;
//   - every failure is announced once;
//   - a dry run names everything that the real operation then starts or removes.
//
// Odd seeds prefer small trees and the features that run work again, because these faults need a long sequence of actions on
// one tree. The scenarios in local_*_test.go hold "coppice run" to the same properties, with real programs that write their
// ledger to a file.
//
// The scenarios in deployed_*_test.go run a pipeline file on a real "coppice work" process, and operate it with the command. They
// restart the worker, change its file, fail its reads of the database, and let the history expire. Their ledger requires that:
//
//   - a step with one attempt never starts twice without an operator's action, and never dies unstarted from a passing fault;
//   - every program sees the params of its run;
//   - an action changes exactly what its plan counted;
//   - every command that a refusal suggests is accepted.
//
// COPPICE_TEST_COMMAND gives these scenarios the absolute path of another coppice binary, such as a release, which they test on its
// own schema. To extend them, add an action to one of the lists in runDeployment, and the counts of its plan to printedPlan.promise.
//
// The scenarios in periods_*_test.go play two months of a schedule, across a change of the clocks. They move its clock and take each
// step of the scheduler themselves. Their ledger computes the ticks on its own, and requires that:
//
//   - after every action, the record of each period and step says what the handlers and the operator have done;
//   - a tick or the operator has asked for every tree, and for every step that it repeats;
//   - no tick is skipped, and no run cancelled, without a cause;
//   - after "dlq retry" and "backfill --missing", only periods that need a decision are left to give up.
//
// Even seeds play two weeks of schedules that need each other, with waivers, timeouts and reruns downstream. One action races a rerun
// against a release, so their seeds may not reproduce a failure every time. The ledger also maps the needs to periods, and requires that:
//
//   - no step starts before its needs, none waits without a cause, and a released run works beside no other;
//   - a step is shown as outdated if a later completion has replaced one that it used;
//   - nothing waits in the end, although only the needs that no run will meet are waived.
//
// COPPICE_SEED sets the first seed, and COPPICE_SCENARIOS the number of scenarios. From 100 on, a search continues until every
// action and event has occurred.
//
// To add a feature, add an exported method to the type features, in any file. It returns the feature's job options,
// actions and checks.
package product
