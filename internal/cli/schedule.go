package cli

import "github.com/spf13/cobra"

func (a *App) scheduleCommand() *cobra.Command {
	return group("schedule",
		"Manage recurring jobs",
		`Manage schedules, which insert a job or a tree at the ticks of a cron expression.`,
		`  coppice schedule preview "30 2 * * *" --zone Europe/Berlin`,
		a.schedulePreview(),
	)
}
