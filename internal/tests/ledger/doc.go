// Package ledger tests which work stands, without knowing how Coppice decides that.
//
// A scenario deploys a few pipelines on a real "coppice work" process, and operates them with the built command. Each completion of
// a step produces a new version of its output. A ledger outside the database records the versions that the step read: the results
// that Coppice passed to it, and the outputs that its needs had at that moment. The test judges from that ledger, its own actions,
// the command's output and the documented columns. Only rest_test.go uses other SQL, to pass time and to detect rest.
//
// # Properties
//
// At the end of a scenario, the test fixes every step, lifts its holds and pauses, answers the signals, and requires that:
//
//  1. If "status --exit-code" passes, no output is absent or older than its inputs. What is fresh is not called outdated.
//  2. Apart from further attempts, a step runs only if a tick or a plan named it. What a plan named runs, or a reason is reported.
//  3. The advice of the status is never stopped, and repeats nothing fresh. A careful operator, who follows it and otherwise makes one of the
//     choices that it names, with --allow where needed, reaches a clean status.
//
// And at any time:
//
//  4. A once-only step happens at most once for its period, and a row once for its content. It may happen again after an undo, once
//     for each --repeat, and if the operator retries its undecided dead letter by id or with --allow undecided. A new name changes nothing.
//  5. A once-only program that fails asks, unless it says not_done. Then it does not ask.
//  6. A retry exits with 0 if, and only if, it has restored what it selects. A rerun of a tree or a period that does so repeats some of it.
//  7. Without --allow, no retry, rerun, backfill, trigger or insert runs a step on an input that was already outdated, or leaves two runs of a
//     period under way.
//
// The operator of the random actions is careless: it passes --yes, and never --strict or --allow. Only if the seed is a multiple of 3 does it
// usually allow what has stopped a command, so that the other properties also meet the states behind the stops.
//
// Every other once-only program that is interrupted or cut has done its work. Before it follows the advice, the operator decides each
// undecided dead letter from the ledger. From 1000 on, the seeds that are no multiples of 4 have once-only steps.
//
// All exceptions are in exceptions_test.go. Add one only for behavior that the manual states, and quote the statement.
//
// # Scripts
//
// A seed generates a script, and a failure is reduced to the lines that it needs. For example:
//
//	pipeline orders days at=1
//	step orders:load
//	pipeline report days at=3
//	step report:mail needs=orders:load
//	night
//	coppice tree rerun @orders/2025-03-01 --from=load
//
// These are the lines. One that refers to something that does not exist is ignored.
//
//	pipeline NAME days|hours|ticks at=HOUR  periods are dates, half days or plain ticks; also overlap=POLICY and undo
//	step PIPELINE:STEP                      also after=, before=, needs=, if=, optional, rows, signal and twice (two attempts)
//	drop PIPELINE:STEP                      removes a step from its file, until the next judgement
//	rename PIPELINE:STEP                    does that too, and adds a copy whose name ends in 2
//	latest PIPELINE:STEP                    before the first night, gives its needs the option latest
//	chain PIPELINE:STEP                     before the first night, gives it rows of three steps; once then applies to the middle one
//	once PIPELINE:STEP                      makes a step once-only, or ordinary again
//	cron PIPELINE                           moves the ticks, or moves them back
//	param PIPELINE, shops PIPELINE          changes the params or the rows, or changes them back
//	night                                   a day passes, tick by tick; the first day is 2025-03-01
//	outage                                  two days pass at once
//	history                                 moves all starts back by a day, and backfills that day; no seed generates it
//	expire                                  the history of the trees that have ended expires
//	restart                                 replaces the worker, which interrupts its programs
//	break PIPELINE:STEP, fix                the step fails and says not_done, until all are fixed
//	cut PIPELINE:STEP WAY                   a once-only one does not say so: error, timeout, fatal, missing, killed, typo, retry or cancel
//	flip PIPELINE:STEP                      its result becomes false, or true again
//	gate PIPELINE:STEP, open                it keeps running, until all gates open
//	lift                                    opens the gates, and ends all holds and pauses
//	decide                                  completes the undecided dead letters whose work has happened, and retries the others
//	decide together                         does that with two commands, by filter
//	judge                                   checks the properties, as at the end
//	coppice ...                             runs the command with --yes and --json; a mistyped flag fails the test
//	! coppice ...                           the same, for one that fails; a saved script must mark exactly those
//
// In a command, @orders/2025-03-01 is the id of the period's latest tree, @orders/2025-03-01~1 that of the tree before it, and
// @orders/2025-03-01/load that of a step. @bulk is the latest bulk operation, and @version a new version of an output.
//
// Every program waits until the test ends it. The test ends one at a time, and waits for rest in between, so that the load of the
// machine does not decide their order.
//
// # Variables
//
//	COPPICE_LEDGER_SEEDS    how many seeds TestNewSeeds runs
//	COPPICE_SEED            the first of them; by default a random one
//	COPPICE_LEDGER_SCRIPT   the scripts that TestSavedScripts replays, as a pattern of absolute paths; by default those in testdata
//	COPPICE_LEDGER_REDUCE   how long to reduce each failure; by default 2m
//	COPPICE_TEST_COMMAND    the absolute path of another coppice binary, such as a release, which is tested on its own schema
package ledger
