package gate

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/tree"
)

func TestWhichFindingsStop(t *testing.T) {
	t.Parallel()
	namesRun := Request{NamesRun: true}
	for _, test := range []struct {
		code    tree.FindingCode
		path    Path
		request Request
		facts   Facts
		stops   bool
	}{
		{tree.FindingDecided, Trigger, namesRun, Facts{}, true},
		{tree.FindingDecided, Backfill, Request{}, Facts{OnlyCancelled: true}, true},
		{tree.FindingDecided, Backfill, namesRun, Facts{OnlyCancelled: true}, false},
		{tree.FindingDecided, Rerun, Request{RepeatOnceOnly: true}, Facts{ByHand: true}, false},
		{tree.FindingOutdatedInput, Insert, namesRun, Facts{}, true},
		{tree.FindingOutdatedInput, Signal, Request{}, Facts{}, false},
		{tree.FindingOutdatedInput, Complete, Request{}, Facts{}, false},
		{tree.FindingAbsentInput, Downstream, Request{}, Facts{}, true},
		{tree.FindingAbsentInput, Downstream, Request{}, Facts{NoResult: true}, false},
		{tree.FindingPending, Trigger, namesRun, Facts{SameWork: true}, true},
		{tree.FindingPending, Trigger, namesRun, Facts{SameWork: true, TakesTurn: true}, false},
		{tree.FindingPending, Trigger, namesRun, Facts{}, false},
		{tree.FindingDoneElsewhere, Retry, namesRun, Facts{SameWork: true}, true},
		{tree.FindingDoneElsewhere, Retry, namesRun, Facts{}, false},
		{tree.FindingDoneElsewhere, Backfill, Request{FillsIn: true}, Facts{SameWork: true}, true},
		{tree.FindingDoneElsewhere, Backfill, Request{}, Facts{SameWork: true}, false},
		{tree.FindingPaused, Retry, Request{}, Facts{}, true},
		{tree.FindingPaused, Retry, namesRun, Facts{}, false},
		{tree.FindingPaused, Retry, Request{NamesSchedule: true}, Facts{}, false},
		{tree.FindingChangedDefinition, Rerun, namesRun, Facts{LacksInput: true}, true},
		{tree.FindingChangedDefinition, Rerun, namesRun, Facts{}, false},
		{tree.FindingLaterRun, Retry, Request{}, Facts{WithoutDate: true}, true},
		{tree.FindingLaterRun, Retry, namesRun, Facts{WithoutDate: true}, false},
		{tree.FindingLaterRun, Retry, Request{}, Facts{}, false},
		{tree.FindingKeysCompleted, Retry, namesRun, Facts{KeyIsKept: true}, true},
		{tree.FindingKeysCompleted, Retry, namesRun, Facts{}, false},
		{tree.FindingLaterRounds, Retry, namesRun, Facts{Reopens: true}, true},
		{tree.FindingLaterRounds, Retry, namesRun, Facts{Reopens: true, MarksRows: true}, false},
		{tree.FindingAbandonedChildren, Rerun, namesRun, Facts{MarksRows: true}, true},
		{tree.FindingInterrupted, Retry, Request{}, Facts{}, false},
	} {
		f := Judge(test.path, test.request, tree.Finding{Code: test.code}, test.facts)
		assert.Equal(t, []bool{test.stops, false}, []bool{f.Stops, f.Allowed}, "%+v", test)
		test.request.Allow = tree.Allow{test.code}
		f = Judge(test.path, test.request, f, test.facts)
		assert.Equal(t, []bool{false, test.stops}, []bool{f.Stops, f.Allowed}, "%+v", test)
	}
}

func TestExactlyTheStopsCanBeAllowed(t *testing.T) {
	t.Parallel()
	codes := slices.Sorted(slices.Values(append(StopCodes(), tree.FindingPlaintext, tree.FindingUndecided)))
	_, known, _ := strings.Cut(tree.Allow{"?"}.Check().Error(), "can be allowed are ")
	assert.Equal(t, tree.Allow(codes).String(), known)
}
