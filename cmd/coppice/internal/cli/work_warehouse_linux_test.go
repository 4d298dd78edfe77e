package cli

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coppicehq/coppice/cmd/coppice/internal/cli/app"
	"github.com/coppicehq/coppice/internal/testutil/testspeed"
	"github.com/coppicehq/coppice/internal/testutil/warehouse"
)

func TestWarehouseNightUsesFewConnections(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := &pipelineDir{newFixture(t), t.TempDir()}
	assert.LessOrEqual(t, d.runWarehouseNight("", 40), 16+1+10, "its pool, LISTEN and the connections outside the pool")
}

func TestWarehouseNightFinishesOnASmallServer(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	onOwnServer(t, "max_connections = 20").runWarehouseNight("", 20)
}

func TestWarehouseNightFinishesWithAPoolThatTheServerRefuses(t *testing.T) {
	testspeed.Slow(t)
	t.Parallel()
	d := &pipelineDir{newFixture(t), t.TempDir()}
	d.exec(`ALTER DATABASE "` + d.Name + `" CONNECTION LIMIT 6`)
	defer d.exec(`ALTER DATABASE "` + d.Name + `" CONNECTION LIMIT -1`)
	d.runWarehouseNight("&pool_max_conns=100", 15)
}

// runWarehouseNight inserts a run of every daily pipeline, lets one worker with default settings finish them, and checks the steps'
// ledger. It returns the most connections that the worker was seen to have. make check-all ignores size, and uses the full one.
func (d *pipelineDir) runWarehouseNight(urlOptions string, size int) (peak int) {
	t := d.t
	t.Helper()
	if testspeed.All(t) {
		size = warehouse.FullSize
	}
	const day = "2026-03-10"
	pipelines := warehouse.Daily(warehouse.Load(t, size))
	schedule := fmt.Sprintf("0 %d * * *", (time.Now().UTC().Hour()+12)%24) // no tick falls within the test
	var want []string
	for _, p := range pipelines {
		d.write(p.Name+".yaml", p.File(schedule))
		d.run("tree", "insert", d.path(p.Name+".yaml"), "--param", "day="+day).ok()
		for step := range p.Work() {
			want = append(want, p.Name+":"+step+" "+day)
		}
	}

	d.env[app.DatabaseEnv] += "&application_name=night" + urlOptions
	worker := d.spawn("work", "--config", d.dir, "--until-idle")
	ended := make(chan error, 1)
	go func() { ended <- worker.Wait() }()
	for samples := time.Tick(20 * time.Millisecond); len(ended) == 0; <-samples {
		open, err := strconv.Atoi(d.column(`SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND application_name = 'night'`))
		require.NoError(t, err)
		peak = max(peak, open)
	}
	require.NoError(t, <-ended)

	ledger := strings.Split(strings.TrimSpace(d.read("ledger")), "\n")
	require.Equal(t, slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(ledger)), "every step runs once, with its param")
	for _, p := range pipelines {
		position := func(step string) int { return slices.Index(ledger, p.Name+":"+step+" "+day) }
		for step, after := range p.Work() {
			for _, earlier := range after {
				assert.Less(t, position(earlier), position(step), "%s:%s follows %s", p.Name, step, earlier)
			}
		}
	}
	assert.Empty(t, d.column(`SELECT kind FROM {s}.jobs UNION ALL SELECT kind FROM {s}.dead_jobs`))
	t.Logf("%d pipelines, %d steps, at most %d connections", len(pipelines), len(ledger), peak)
	return peak
}
