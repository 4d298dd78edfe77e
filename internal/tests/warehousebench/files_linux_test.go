package warehousebench

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// program returns the field that says what the step PIPELINE:STEP runs.
type program func(step string) string

func noOp(string) string { return `command: ["true"]` }

// recorded is a program that writes to the ledger. It fails while a file has its name.
func recorded(step string) string { return recordedScript(step, "test ! -e "+step) }

func recordedScript(step, work string) string {
	entry := step + `/$period/$COPPICE_SCHEDULED_AT $EPOCHREALTIME >> ledger`
	return fmt.Sprintf("script: echo start %s; %s; echo end %[1]s", entry, work)
}

// file returns a pipeline's file. Its alert adds a line to the file "alerts".
func (g *graph) file(p *pipeline, run program) string {
	param := "date: -1d"
	policies := ""
	if p.unit != day {
		param = "time: -24h"
		policies = ", overlap: allow, missed: all, window: 48h, pace: 1000"
	}
	var b strings.Builder
	fmt.Fprintf(&b, "name: %s\nparams: {period: {%s}}\n", p.Name, param)
	fmt.Fprintf(&b, "schedule: {cron: %q, start: %s, end: %s%s}\n", p.Cron, g.start.Format(time.DateOnly), g.end().Add(-day).Format(time.DateOnly), policies)
	fmt.Fprintf(&b, "on_failure:\n  script: echo %s >> alerts\nsteps:\n", p.Name)
	work := p.Work()
	for _, name := range slices.Sorted(maps.Keys(work)) {
		fmt.Fprintf(&b, "  %s:\n    %s\n", name, run(p.Name+":"+name))
		if len(work[name]) > 0 {
			fmt.Fprintf(&b, "    after: [%s]\n", strings.Join(work[name], ", "))
		}
		if needs := p.needs(name); len(needs) > 0 {
			fmt.Fprintf(&b, "    needs: [%s]\n", strings.Join(needs, ", "))
		}
	}
	return b.String()
}

func (p *pipeline) needs(step string) (needs []string) {
	if p.Steps[step].NeedsPrevious {
		needs = append(needs, "previous")
	}
	for _, name := range p.Steps[step].After {
		if wait := p.Steps[name].WaitsFor; wait != nil {
			needs = append(needs, wait.Pipeline+":"+wait.Step)
		}
	}
	slices.Sort(needs)
	return slices.Compact(needs)
}

// makefile has phony targets and recipes that need no shell, so make only starts the programs.
func (g *graph) makefile() string {
	numbers := map[*task]int{}
	var b strings.Builder
	b.WriteString("all:")
	for i, name := range g.names() {
		numbers[g.tasks[name]] = i
		if len(g.tasks[name].after) == 0 {
			fmt.Fprintf(&b, " t%d", i)
		}
	}
	for i, name := range g.names() {
		fmt.Fprintf(&b, "\n.PHONY: t%d\nt%[1]d:", i)
		for _, earlier := range g.tasks[name].before {
			fmt.Fprintf(&b, " t%d", numbers[earlier])
		}
		b.WriteString("\n\ttrue\n")
	}
	return b.String()
}
