package browse

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/coppicehq/coppice/internal/store/base/pgdb"
	"github.com/coppicehq/coppice/tree"
)

const (
	keyBlock      = 256    // the consecutive ids whose keys are read together
	maxCachedKeys = 30_000 // bounds the keys of jobs that other workers have run
)

// blockKeysSQL reads the keys of the children of job $3 with ids from $1 to $2. It uses jobs_pkey, without locks.
const blockKeysSQL = `SELECT id, created_at, coalesce(child_key, '') FROM {s}.jobs
	WHERE id BETWEEN $1::bigint AND $2::bigint AND parent_id + 0 = $3::bigint`

// keyedJob includes the time of the insert, because a database may assign an id again after a failover.
type keyedJob struct {
	id            tree.ID
	createdMicros int64
}

// keyCache has the keys of jobs that may run soon. A child's key never changes.
type keyCache struct {
	mu   sync.Mutex // protects keys
	keys map[keyedJob]string
}

func (c *keyCache) take(job keyedJob) (key string, found bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key, found = c.keys[job]
	delete(c.keys, job)
	return key, found
}

func (c *keyCache) add(keys map[keyedJob]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.keys == nil || len(c.keys)+len(keys) > maxCachedKeys {
		c.keys = map[keyedJob]string{}
	}
	maps.Copy(c.keys, keys)
}

// ChildKey returns the key of a live job among its siblings, or "". Claims do not return it, since Go handlers do not get
// it. A worker usually runs many siblings, so one query also reads the keys of those with nearby ids.
func ChildKey(ctx context.Context, db *pgdb.DB, parent, id tree.ID, created time.Time) (string, error) {
	cache := pgdb.StateOf[keyCache](db)
	key, found := cache.take(keyedJob{id, created.UnixMicro()})
	if found {
		return key, nil
	}
	type sibling struct {
		ID      tree.ID
		Created time.Time
		Key     string
	}
	first := int64(id - id%keyBlock)
	siblings, err := pgdb.QueryAll(ctx, db, pgdb.TxOptions{Plan: pgdb.CachedPlan}, pgx.RowToStructByPos[sibling],
		blockKeysSQL, first, first+keyBlock-1, int64(parent))
	if err != nil {
		return "", fmt.Errorf("read the key of job %d: %w", id, err)
	}
	others := make(map[keyedJob]string, len(siblings))
	for _, s := range siblings {
		if s.ID == id {
			key = s.Key
		} else {
			others[keyedJob{s.ID, s.Created.UnixMicro()}] = s.Key
		}
	}
	cache.add(others)
	return key, nil
}
