package engine_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/tree"
)

// A trigger stands in for millions of dead index entries: claims from the front are slow, and cut off once a job has been claimed.
func TestAQueueGoesOnWhenClaimsFromItsFrontAreCutOff(t *testing.T) {
	t.Parallel()
	k := newKit(t)
	started := k.starts()
	k.exec(`CREATE SEQUENCE looks;
		CREATE FUNCTION long_front() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
			IF current_query() LIKE '%picked AS%' AND current_query() NOT LIKE '%only_id%' THEN
				PERFORM pg_sleep(0.1);
				IF nextval('looks') > 1 THEN RAISE query_canceled; END IF;
			END IF;
			RETURN NULL;
		END $$;
		CREATE TRIGGER long_front BEFORE UPDATE ON coppice.jobs EXECUTE FUNCTION long_front()`)
	k.insert(tree.New(task{1}))
	k.work(engine.WorkerConfig{})
	require.Equal(t, 1, receive(t, started))
	k.eventually(func() bool { return one[int](k, `SELECT last_value FROM looks`) > 1 }, "no claim is cut off")
	k.insert(tree.New(task{2}))
	require.Equal(t, 2, receive(t, started))
}
