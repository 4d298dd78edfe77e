package jobsql

import (
	"strings"

	"github.com/coppicehq/coppice/internal/reserved"
	"github.com/coppicehq/coppice/internal/validate"
)

// A once-only job has [reserved.OnceEffect] as the first of its effects in flight, from its start until its worker knows that the work
// did not happen (docs/internals/once.md). So every statement that keeps an interrupted effect from running again does the same for it.

// NamedEffects is the column effect of a job that ends. A once-only job that has completed leaves nothing in flight.
const NamedEffects = `nullif(effect, '` + reserved.OnceEffect + `')`

// A fan-out forgets the results of a job's effects, because the next round may use the same names for other work. But a rerun of the
// whole job would charge the card again. So steps becomes an empty object, and is NULL only if the job has never completed an effect.
const (
	// StepsAfterFanOut is that value, for job j.
	StepsAfterFanOut = `CASE WHEN j.steps IS NOT NULL THEN '{}'::json END`
	// StepsOfRound is the results of a row's effects since its last fan-out, or NULL.
	StepsOfRound = `(CASE WHEN steps::text <> '{}' THEN steps END)`
	// EarlierEffects is what [EffectNames] calls those of earlier rounds, if there are no later ones.
	EarlierEffects = "an effect before the fan-out"
)

// EffectNames lists the once-only effects that a row has completed or begun.
const EffectNames = `concat_ws(', ', CASE WHEN steps::text = '{}' THEN '` + EarlierEffects + `'
	ELSE (SELECT string_agg(name, ', ') FROM json_object_keys(steps) AS name) END, ` + NamedEffects + `)`

// HasOnceEffect returns the condition that a row has the marker. A dead letter that has it waits for an operator's decision.
func HasOnceEffect(row string) string {
	return `(starts_with(` + row + `.effect, '` + reserved.OnceEffect + `') IS TRUE)`
}

// CutOnceEffect returns the handler's own effects among those in flight, and whether the marker was there too.
func CutOnceEffect(effects string) (named string, isOnce bool) {
	rest, isOnce := strings.CutPrefix(effects, reserved.OnceEffect)
	return strings.TrimPrefix(rest, validate.StepSeparator), isOnce
}
