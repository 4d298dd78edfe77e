package upgrade_test

import (
	"strings"

	"github.com/stretchr/testify/require"
)

// sharedLimits has a release claim the jobs of a limit and of a limited tree while a newer worker hands them over.
func sharedLimits(old, current site) {
	t := old.t
	current.coppice("migrate up")
	current.coppice("limit set api --max 3")
	current.exec(`CREATE TABLE coppice.starts (worker bigint, running bigint, handover boolean);
		CREATE FUNCTION coppice.record_start() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			INSERT INTO coppice.starts SELECT NEW.worker_id, count(*), current_setting('coppice.vacated', true) <> ''
			FROM coppice.jobs WHERE state = 'running' AND limit_key = NEW.limit_key;
			RETURN NULL;
		END $$;
		CREATE TRIGGER record_start AFTER UPDATE OF claim_seq ON coppice.jobs FOR EACH ROW
		WHEN (NEW.limit_key IS NOT NULL) EXECUTE FUNCTION coppice.record_start()`)
	first, second := old.service("work"), current.service("work")
	items := func(fields string) string {
		return strings.Repeat(`,{"kind": "item", "args": {"Value": 1}`+fields+`}`, 200)[1:]
	}
	for _, setting := range []string{"queue fair --off", "queue fair"} {
		current.coppice(setting, plain)
		current.exec(`DELETE FROM coppice.starts`)
		for round := 0; count(t, old.db.Pool, `starts WHERE worker <> (SELECT min(worker) FROM coppice.starts WHERE handover)`) == 0; round++ {
			require.Less(t, round, 100, "one worker takes all jobs, or none is handed over")
			current.insert(`{"kind": "sum", "max_running": 3, "children": [` + items("") + `]}`)
			current.insert(`{"kind": "sum", "children": [` + items(`, "limit": "api"`) + `]}`)
			current.await(0, `jobs`)
		}
		require.Zero(t, count(t, old.db.Pool, `starts WHERE running > 3`))
	}
	require.NotContains(t, first.stop(t)+second.stop(t), "SQLSTATE")
	require.Zero(t, count(t, old.db.Pool, `history WHERE kind = 'sum' AND result::text <> '200'`))
}
