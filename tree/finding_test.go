package tree_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/coppicehq/coppice/tree"
)

func TestARemedyKnowsItsCommand(t *testing.T) {
	t.Parallel()
	days := []string{"2026-03-01", "2026-03-02"}
	for want, remedy := range map[string]tree.Remedy{
		"":                   {},
		"dlq retry --tree 7": {Action: tree.RemedyRetry, Tree: 7},
		"dlq retry 8 9":      {Action: tree.RemedyRetry, Tree: 7, Jobs: []tree.ID{8, 9}},

		"schedule waive orders --why REASON":             {Action: tree.RemedyWaive, Schedule: "orders"},
		"schedule waive orders --job 8 --why REASON":     {Action: tree.RemedyWaive, Schedule: "orders", Jobs: []tree.ID{8}},
		"schedule waive --job 8 --outdated --why REASON": {Action: tree.RemedyAccept, Jobs: []tree.ID{8}},

		"schedule waive orders --step load --period 2026-03-01,2026-03-02 --why REASON": {
			Action: tree.RemedyWaive, Schedule: "orders", Step: "load", Periods: days,
		},
		"schedule waive orders --period 2026-03-01,2026-03-02 --outdated --why REASON": {Action: tree.RemedyAccept, Schedule: "orders", Periods: days},
	} {
		assert.Equal(t, want, strings.Join(remedy.Command(), " "))
	}
}
