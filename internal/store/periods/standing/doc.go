// Package standing says which work of a schedule stands, and what it was built on. docs/reference/standing.md gives users the same rules.
//
// A period can have many trees. Monday's report ran, was rerun from its second step, and was triggered once more, but that run was
// cancelled. The latest tree then says little: its steps are cancelled, although the mail went out. So the unit here is not a tree,
// but a step of a period, and five rules apply to it:
//
//  1. Its last real completion stands, in whichever tree: steps.go. plain_runs.go reads the runs in which that leaves no choice.
//  2. It is outdated if an input has changed since, or is itself outdated: outdated.go, with the reads in outdated_read.go.
//  3. It is pending from the moment that it is asked for: pending.go.
//  4. An operator's decision belongs to it, and not to one of its jobs: decisions.go.
//  5. One problem gets one next command, which has been checked: advice.go.
//
// same_work.go says which runs are a period's work at all. maybe_same.go lists those that only may be, and possibly_outdated.go
// finds what was built on their periods. forgotten_runs.go finds the period of a rerun whose original has no record.
//
// A need must stop being met in the very commit that starts a repeat, whichever statement starts it. The parts of rules 1 to 3
// that decide this are therefore SQL functions. Each rule has one file of them in migrations/schema: 23_standing.sql, 24_outdated.sql and
// 25_pending.sql. This package calls them.
//
// Package gate compares an action with what this package finds.
//
// The functions judge what has been committed, so a plan cannot ask them about the future. Whoever changes a rule must therefore
// also look at the code that predicts it:
//
//   - Rule 1: period.Withdrawn and the plan of a cancellation in steps.go, for a repeat that is taken back.
//   - Rule 2: outdatedInputs in ../gate/findings.go, and ../gate/facts_outdated.go and resume.go, for work that is about to run.
//   - Rule 4: ../../recovery/downstream/refusals.go, for the periods that a backfill would withhold.
//
// Rule 2 is also applied twice to the present: review_unrepaired in outdated.sql follows inheritance for the steps that a repair left
// behind, because those meet no need.
package standing
