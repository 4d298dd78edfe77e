package store

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/deadletter"
	"github.com/coppicehq/coppice/internal/store/jobsql"
	"github.com/coppicehq/coppice/internal/store/pgdb"
	"github.com/coppicehq/coppice/tree"
)

// NameType is a sort of name that [Store.LookUpNames] can look for.
type NameType string

// The sorts of names.
const (
	QueueName NameType = "queue"
	KindName  NameType = "kind"
	TagName   NameType = "tag"
	LimitName NameType = "limit key"
	ActorName NameType = "actor"
)

// nameRows is how many rows of each table a lookup reads at most. Most names have no index.
const nameRows = 100_000

// NameLookup is the result of [Store.LookUpNames].
type NameLookup struct {
	Unknown []string // the names that were not found
	Known   []string // if some were not found, the names that were seen instead, sorted
	Partial bool     // a table was too large to read completely, so an unknown name may exist
}

// nameSource is a table and the expression for the names in one of its rows.
type nameSource struct{ table, names string }

// sources lists where names of this sort occur, small tables first.
func (t NameType) sources() []nameSource {
	tallies := deadletter.DeadTallies + " t"
	return map[NameType][]nameSource{
		QueueName: {{"{s}.queues", "name"}, {"{s}.workers", "unnest(queues)"}, {tallies, "queue"}, {"{s}.jobs", "queue"}, {"{s}.audit", "queue"}},
		KindName:  {{"{s}.workers", "unnest(kinds || finalizes)"}, {tallies, "kind"}, {"{s}.jobs", "kind"}, {"{s}.history", "kind"}},
		TagName:   {{"{s}.dead_jobs", "unnest(coalesce(nullif(tags, '{}'), '{NULL}'))"}, {"{s}.jobs", "unnest(coalesce(nullif(tags, '{}'), '{NULL}'))"}},
		LimitName: {{"{s}.limits", "key"}, {"{s}.jobs", "limit_key"}},
		ActorName: {{"{s}.audit", "actor"}},
	}[t]
}

// LookUpNames reports which of some names are not in use, so that a caller can point out a typing error. It scans at
// most 100,000 rows of each table that has such names, stops once it has found all, and takes no locks.
func (s *Store) LookUpNames(ctx context.Context, of NameType, names []string) (NameLookup, error) {
	out := NameLookup{Unknown: slices.Clone(names)}
	seen := map[string]bool{}
	for _, source := range of.sources() {
		if len(out.Unknown) == 0 {
			break
		}
		type counted struct {
			Name *string
			Rows int
		}
		found, err := pgdb.QueryAll(ctx, s.db, pgdb.TxOptions{}, pgx.RowToStructByPos[counted],
			`SELECT name, count(*) FROM (SELECT `+source.names+` AS name FROM `+source.table+` LIMIT $1::integer) n GROUP BY name`, int32(nameRows))
		if err != nil {
			return NameLookup{}, fmt.Errorf("look up a %s: %w", of, err)
		}
		rows := 0
		for _, c := range found {
			if rows += c.Rows; c.Name != nil && !seen[*c.Name] {
				seen[*c.Name], out.Known = true, append(out.Known, *c.Name)
			}
		}
		out.Partial = out.Partial || rows == nameRows
		out.Unknown = slices.DeleteFunc(out.Unknown, func(name string) bool { return seen[name] })
	}
	if len(out.Unknown) == 0 {
		return NameLookup{}, nil
	}
	slices.Sort(out.Known)
	return out, nil
}

// fingerprintsSQL scans the tallies. It takes no locks.
const fingerprintsSQL = `SELECT fingerprint FROM ` + deadletter.DeadTallies + ` t WHERE starts_with(lower(fingerprint), lower($1::text COLLATE "C"))
	GROUP BY fingerprint HAVING sum(n) > 0 ORDER BY length(fingerprint), fingerprint LIMIT $2::integer`

// DeadFingerprints lists up to limit (1 to MaxPage) fingerprints of dead letters that begin with prefix, in any letter
// case, the shortest first. It reads the tallies, as [Store.DeadGroups] does, and takes no locks.
func (s *Store) DeadFingerprints(ctx context.Context, prefix string, limit int) ([]string, error) {
	found, err := pgdb.QueryAll(ctx, s.db, pgdb.TxOptions{}, pgx.RowTo[string],
		fingerprintsSQL, tree.CleanText(prefix, 3*len(prefix)), int32(jobsql.PageSize(limit)))
	if err != nil {
		return nil, fmt.Errorf("list fingerprints: %w", err)
	}
	return found, nil
}
