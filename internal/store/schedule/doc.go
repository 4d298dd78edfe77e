// Package schedule stores recurring jobs and runs their ticks. docs/internals/schedules.md describes the protocol, and
// packages engine/schedule and scheduletype document the types.
//
// Every change locks the schedule's row, decides in Go, and writes the row back (row.go, runs.go). definition.go
// and encrypt.go prepare definitions, timing.go computes ticks, and step.go and ticks.go start them. declare.go reconciles
// schedules that are declared in code, and run_on_start.go triggers them when their process starts. redeclare.go replaces them
// at a reload.
// manage.go, backfill.go, give_up.go, periods.go and read.go have the operator's calls. calendar.go puts the periods of several
// schedules on one axis of days.
//
// backfill_plan.go selects the periods of a backfill, backfill_read.go reads their facts, and backfill_rules.go decides about each.
// backfill_gate.go takes them through the gate, backfill_warnings.go words the result, and backfill_run.go starts them.
// backfill_shortfall.go says what a backfill has left undone.
// period_list.go parses and formats lists of periods.
//
// The restored runs of a schedule that allows no overlap take turns. overlap_restore.go finds them among the trees of a restore and
// holds those that must wait, and overlap_release.go releases the next one. overlap_period.go keeps a trigger from repeating a run that
// waits for needs.
package schedule
