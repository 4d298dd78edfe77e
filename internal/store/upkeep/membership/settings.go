package membership

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
)

// changedSettingsSQL lists the settings that are not at their default. It reads limits by key, and scans the rest, without locks.
const changedSettingsSQL = `SELECT json_object_agg(format('%s of %s %s', e.key, noun, to_json(name)), e.value) FROM (
		SELECT 'queue' AS noun, name, to_jsonb(q) - '{name,created_at,paused_at,paused_by,idle_since,declared_retention}'::text[]
			|| jsonb_build_object('pause', paused_at IS NOT NULL) AS settings FROM {s}.queues q
		UNION ALL (SELECT 'limit', key, jsonb_build_object('max_running', max_running, 'rate', rate, 'burst', burst) FROM {s}.limits
			ORDER BY key LIMIT nullif($2::bigint, 0))
		UNION ALL SELECT 'records', name, jsonb_build_object('retention', extract(epoch FROM keep)) FROM {s}.retentions
		UNION ALL SELECT 'origin', name, jsonb_build_object('impact', impact) FROM {s}.origins
	) s, jsonb_each_text(settings) e WHERE e.value <> 'false' AND ($1::text[] IS NULL OR noun = 'queue' AND name = ANY ($1::text[]))`

// ReadSettings returns the settings of some queues, or with nil, all settings of a node. It reads that many limits, or all for zero.
func ReadSettings(ctx context.Context, node *pgdb.DB, queues []string, limits int64) (map[string]string, error) {
	return pgdb.QueryOne(ctx, node, pgdb.TxOptions{}, pgx.RowTo[map[string]string], changedSettingsSQL, queues, limits)
}

// Differences names the first settings that differ.
func Differences(a, b map[string]string) string {
	names := pgdb.SortedUnique(slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b)))
	names = slices.DeleteFunc(names, func(name string) bool { return a[name] == b[name] })
	const shown = 10
	return strings.Join(firstNames(names, shown), ", ")
}

// firstNames replaces the end of a long list with its count.
func firstNames(names []string, shown int) []string {
	if more := len(names) - shown; more > 0 {
		names = append(names[:shown], fmt.Sprintf("and %d more", more))
	}
	return names
}
