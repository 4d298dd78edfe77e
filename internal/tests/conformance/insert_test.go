//go:build unix

package conformance

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/internal/clip"
	"github.com/coppicehq/coppice/tree"
)

// effect is what a scenario's inserts did. Ids are positions in rows, from 1, and 0 stands for a refusal.
type effect struct {
	returned []int
	rows     []map[string]any
}

func TestInsert(t *testing.T) { //nolint:tparallel // the scenarios of a path share its database
	begin(t)
	want := map[string]effect{}
	for _, p := range insertPaths() { // Go is first, and is what the others are compared with
		t.Run(string(p), func(t *testing.T) {
			if p != inGo {
				t.Parallel()
			}
			c := newCluster(t, false)
			insert := c.inserter(t, p)
			for _, s := range insertScenarios() {
				t.Run(s.name, func(t *testing.T) {
					skipException(t, s.name, p)
					got := c.play(t, insert, s)
					require.Len(t, got.rows, s.rows)
					if p == inGo {
						want[s.name] = got
					} else if s.inserts[0].node != nil {
						require.Contains(t, want, s.name, "the scenario must also run in Go")
						assert.Equal(t, want[s.name], got)
					}
				})
			}
		})
	}
}

const encryptedArgs = "encrypted args"

func TestInsertEncrypted(t *testing.T) { //nolint:tparallel // the paths share a server
	begin(t)
	c := newCluster(t, true)
	c.serve(t, 1)
	for _, p := range insertPaths() {
		t.Run(string(p), func(t *testing.T) {
			skipException(t, encryptedArgs, p)
			id, err := c.inserter(t, p)(t, withArgs(`"top secret"`))
			require.NoError(t, err)
			assert.Regexp(t, ciphertext, query[string](t, c, `SELECT args::text FROM coppice.jobs WHERE id = $1`, id))
			assert.Contains(t, c.coppice(t, "encryption", "decrypt", fmt.Sprint(id)), "top secret")
		})
	}
}

// play makes a scenario's inserts, and checks which are refused.
func (c *cluster) play(t *testing.T, insert inserter, s insertScenario) (e effect) {
	t.Helper()
	before := query[tree.ID](t, c, `SELECT coalesce(max(id), 0) FROM coppice.jobs`)
	var returned []tree.ID
	for _, d := range s.inserts {
		id, err := insert(t, d)
		if returned = append(returned, id); d.refusal == "" {
			require.NoError(t, err)
		} else if assert.Error(t, err, "it must be refused") {
			assert.Regexp(t, "(?i)"+d.refusal, clip.String(err.Error(), 1000), "the refusal names the cause")
		}
	}
	ids := query[[]tree.ID](t, c, `SELECT array_agg(id ORDER BY id) FROM coppice.jobs WHERE id > $1`, before)
	for _, id := range returned {
		e.returned = append(e.returned, slices.Index(ids, id)+1)
	}
	for _, id := range ids {
		e.rows = append(e.rows, comparableRow(t, query[[]byte](t, c, `SELECT to_json(j) FROM coppice.jobs j WHERE id = $1`, id), ids))
	}
	return e
}

// comparableRow returns all columns of a row, less what differs between any two inserts.
func comparableRow(t *testing.T, text []byte, ids []tree.ID) map[string]any {
	t.Helper()
	columns := fromJSON[map[string]json.RawMessage](text)
	row := map[string]any{}
	for name, value := range columns {
		switch name {
		case "claim_seq", "created_at":
		case "id", "root_id", "parent_id":
			row[name] = slices.Index(ids, fromJSON[tree.ID](value)) + 1
		case "args":
			row[name] = fmt.Sprintf("%#v", tokens(t, value))
		case "run_at", "deadline_at", "seal_by", "age_from": // the scenarios use whole hours, or a fixed time
			if at := fromJSON[time.Time](value); at.IsZero() || at.Equal(fixedTime()) {
				row[name] = at.UTC()
			} else {
				row[name] = at.Sub(fromJSON[time.Time](columns["created_at"])).Round(time.Minute)
			}
		default:
			row[name] = fromJSON[any](value)
		}
	}
	return row
}
