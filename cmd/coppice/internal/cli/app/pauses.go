package app

import (
	"fmt"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store/storetype"
)

// LiftLines names the oldest of the pauses or holds that a command lifts. noun is "pause" or "hold".
func LiftLines(noun string, lifts []storetype.Pause) (lines []string) {
	const maxShown = 10
	for _, p := range lifts[:min(len(lifts), maxShown)] {
		lines = append(lines, "this lifts "+view.DescribePause(noun, p))
	}
	if more := len(lifts) - maxShown; more > 0 {
		lines = append(lines, "and "+human.Plural(more, "newer "+noun)+"; --json lists all")
	}
	return lines
}

// WriteLifts prints [LiftLines] to standard error, so that they reach a script's log even if it reads or discards the result.
func (a *App) WriteLifts(noun string, lifts []storetype.Pause) {
	for _, line := range LiftLines(noun, lifts) {
		fmt.Fprintln(a.Err, line)
	}
}
