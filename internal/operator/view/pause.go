package view

import (
	"fmt"

	"github.com/coppicehq/coppice/internal/util/human"
	"github.com/coppicehq/coppice/store/storetype"
)

// DescribePause says whose pause or hold it is, since when and why. noun is "pause" or "hold".
func DescribePause(noun string, p storetype.Pause) string {
	if p.Jobs > 0 {
		noun += " on " + human.Plural(p.Jobs, "job")
	}
	if p.Actor == "" {
		return "a " + noun + " that is not in the audit log"
	}
	text := "the " + noun + " by " + human.OneLine(p.Actor, 60)
	if !p.Since.IsZero() {
		text += " since " + human.Time(&p.Since)
	}
	if p.Reason == "" {
		return text + " (no reason given)"
	}
	return fmt.Sprintf("%s: %q", text, human.OneLine(p.Reason, 200))
}
