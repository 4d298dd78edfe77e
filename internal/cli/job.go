package cli

import "github.com/spf13/cobra"

func (a *App) jobCommand() *cobra.Command {
	return group("job",
		"Insert, inspect and control jobs",
		`Insert and inspect jobs, and cancel, hold, reschedule or reprioritize them, by ID or by filter.`,
		`  coppice job insert --kind mail.send --args '{"user": 7}'
  coppice job list --queue mail
  coppice job show 4711
  coppice job explain 4711
  coppice job run-now 4711`,
		append([]*cobra.Command{a.jobInsert(), a.jobList(), a.jobSearch(), a.jobShow(), a.jobExplain()}, a.actionCommands(false)...)...,
	)
}
