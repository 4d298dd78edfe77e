package once

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestDecide(t *testing.T) {
	t.Parallel()
	hour := func(n int64) time.Time { return time.Unix(n*3600, 0) }
	at := func(n int64, kind eventKind) event { return event{kind: kind, at: hour(n)} }
	for name, c := range map[string]struct {
		events            []event
		decided, repeated int64
		harmless          bool
		want              Verdict
	}{
		"nothing has happened":                     {want: Run},
		"another job is running":                   {events: []event{at(1, completed), at(2, running)}, repeated: 3, want: Release},
		"completed":                                {events: []event{at(1, completed)}, want: Skip},
		"a decision does not undo a completion":    {events: []event{at(1, completed)}, decided: 2, want: Skip},
		"a completion outweighs a doubt":           {events: []event{at(1, completed), at(2, interrupted)}, want: Skip},
		"a repeat overrides a completion":          {events: []event{at(1, completed)}, repeated: 2, want: Run},
		"a repeat happens once":                    {events: []event{at(1, completed), at(3, completed)}, repeated: 2, want: Skip},
		"a repeat was interrupted":                 {events: []event{at(1, completed), at(3, interrupted)}, repeated: 2, want: Ask},
		"interrupted":                              {events: []event{at(1, interrupted)}, want: Ask},
		"interrupted and decided":                  {events: []event{at(1, interrupted)}, decided: 2, want: Run},
		"interrupted again after the decision":     {events: []event{at(1, interrupted), at(3, interrupted)}, decided: 2, want: Ask},
		"started before it was once-only":          {events: []event{at(1, unchecked)}, want: Ask},
		"done in a run that may be the same":       {events: []event{at(1, doneElsewhere)}, want: Ask},
		"a new row of a completed step":            {events: []event{at(1, stepCompleted)}, want: Ask},
		"a known row of a completed step":          {events: []event{at(1, completed), at(2, stepCompleted)}, want: Skip},
		"an undo may have reversed it":             {events: []event{at(1, completed), at(2, undoStarted)}, want: Ask},
		"done again after an undo":                 {events: []event{at(1, undoStarted), at(2, completed)}, want: Skip},
		"an undo without a completion":             {events: []event{at(1, undoStarted)}, want: Run},
		"a collector of rows does not ask":         {events: []event{at(1, interrupted)}, harmless: true, want: Run},
		"a collector runs again after another row": {events: []event{at(1, completed), at(2, rowRan)}, harmless: true, want: Run},
	} {
		q := question{events: c.events, decidedAt: hour(c.decided), repeatAt: hour(c.repeated), harmless: c.harmless}
		assert.Equal(t, c.want, q.decide().Verdict, name)
	}
}
