//go:build unix

package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestARetryFailsIfItsSelectionVanishes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	retry := func(flags string) result {
		f.run("job", "dead-letter", f.insertDocument(`{"kind": "k"}`), "--yes").ok()
		return f.run(strings.Fields("dlq retry --all " + flags)...)
	}
	retry("--yes --fail-on-refused").ok()

	// After the operation has counted its entries.
	f.exec(`CREATE FUNCTION purge() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN DELETE FROM coppice.dead_jobs; RETURN NULL; END $$;
		CREATE TRIGGER purge AFTER INSERT ON coppice.bulk_outcomes EXECUTE FUNCTION purge()`)
	for _, flags := range []string{"", "--json"} {
		got := retry("--yes " + flags)
		require.Equal(t, exitFailed, got.code)
		require.Contains(t, got.out, "did not restore at least 1")
	}
	f.exec(`DROP FUNCTION purge CASCADE`)

	// While the prompt is open.
	f.run("job", "dead-letter", f.insertDocument(`{"kind": "k"}`), "--yes").ok()
	f.terminal = true
	f.stdin = "y\n"
	f.beforeRead = func() { f.exec(`DELETE FROM coppice.dead_jobs`) }
	f.run("dlq", "retry", "--all").fails(exitFailed, "purged or otherwise handled")
}
