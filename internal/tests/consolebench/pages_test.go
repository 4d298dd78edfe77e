package consolebench_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"golang.org/x/sync/errgroup"
)

// pageTarget is the time within which a page should have its first answers.
const pageTarget = 500 * time.Millisecond

// read is a request of a page, and the shortest pause in seconds between its refreshes. Zero means that it has none.
type read struct {
	request string
	every   int
}

// page is what the console requests at once when a view opens (admin/console/web/src/pages).
type page struct {
	name  string
	open  int // how many of the fifty consoles show it during a drain
	reads []read
}

func once(request string) []read { return []read{{request, 0}} }

func pages() []page {
	list := func(request string) []read { return []read{{request, 2}} }
	causes := func(filter string) []read { return list("/dead-letters/causes?quick=true" + filter) }
	letters := func(filter string) []read { return list("/dead-letters?quick=true&limit=50" + filter) }
	plan := func(filter string) []read {
		return once(`/dead-letters/plan {"quick": true, "filter": ` + filter + `}`)
	}
	const children = "/jobs/{tree}/children?limit=100"
	return []page{
		{"Overview", 15, []read{{"/status", 5}, {"/stats", 10}, {"/dead-letters/causes?quick=true", 10}, {"/dead-letters/compare", 60}}},
		{"Overview, then its charts", 0, []read{{"/stats", 0}, {"/queues", 0}}},
		{"Overview, a week of one queue", 0, once("/stats?range=7d&queue=email")},
		{"Causes", 6, causes("")},
		{"Causes, one queue", 2, causes("&queue=email")},
		{"Causes, last hour", 0, causes("&since=1h")},
		{"Causes, error text", 0, causes("&text=refused")},
		{"Causes, orphans", 0, causes("&orphans=true")},
		{"Causes, large tree", 0, causes("&tree={tree}")},
		{"In common", 0, once("/dead-letters/compare")},
		{"In common, largest cause", 0, once("/dead-letters/compare?cause={cause}")},
		{"In common, large tree", 0, once("/dead-letters/compare?tree={tree}")},
		{"Causes, largest cause", 0, causes("&cause={cause}")},
		{"Dead letters, rare variant", 0, letters("&cause={variant}")},
		{"Retry plan, rare variant", 0, plan(`{"cause": ["{variant}"]}`)},
		{"Dead letters", 2, letters("")},
		{"Dead letters, one queue", 0, letters("&queue=email")},
		{"Dead letters, largest cause", 2, letters("&cause={cause}")},
		{"Dead letters, cause of many fingerprints", 0, letters("&cause={varied}")},
		{"Dead letters, error text", 0, letters("&text=refused")},
		{"Dead letters, text that none has", 0, letters("&text=absent")},
		{"Dead letters, orphans", 0, letters("&orphans=true")},
		{"Dead letters, large tree", 0, letters("&tree={tree}")},
		{"Dead letter", 2, []read{{"/jobs/{dead}?failures=1000", 2}, {"/jobs/{dead}/next-dead", 0}, {"/jobs/{dead}/path", 0}}},
		{"Retry plan, one entry", 0, once(`/dead-letters/plan {"quick": true, "ids": [{old}]}`)},
		{"Retry plan, largest cause", 0, plan(`{"cause": ["{cause}"]}`)},
		{"Retry plan, cause of many fingerprints", 0, plan(`{"cause": ["{varied}"]}`)},
		{"Retry plan, everything", 0, plan(`{"all": true}`)},
		{"Retry plan, large tree", 0, plan(`{"tree": {tree}}`)},
		{"Delete dialog, largest cause", 0, once(`/dead-letters/delete {"dry_run": true, "quick": true, "filter": {"cause": ["{cause}"]}}`)},
		{"Trees", 3, list("/trees?quick=true&limit=50")},
		{"Trees, stalled", 1, list("/trees?quick=true&limit=50&stalled=true")},
		{"Trees, with finished", 0, list("/trees?quick=true&limit=50&finished=true")},
		{"Trees, held", 0, list("/trees?quick=true&limit=50&held=true")},
		{"Trees, incomplete", 0, list("/trees?quick=true&limit=50&incomplete=true")},
		{"Trees, a rare kind", 0, list("/trees?quick=true&limit=50&finished=true&kind=import.file")},
		{"Large tree", 4, []read{{"/jobs/{tree}?failures=0", 2}, {"/trees/{tree}?depth=4&children=100&summary=true", 3}}},
		{"Large tree, explanation", 0, once("/trees/{tree}/explain?jobs=1")},
		{"Large tree, first children", 1, []read{{"/jobs/{tree}/children?limit=1", 10}, {children, 5}}},
		{"Large tree, middle", 0, once(children + "&position={middle}")},
		{"Large tree, end", 0, once(children + "&position={end}")},
		{"Large tree, dead children", 0, once(children + "&state=dead")},
		{"Jobs", 3, list("/jobs?limit=50")},
		{"Jobs, one queue", 0, list("/jobs?limit=50&queue=email")},
		{"Jobs, running", 1, list("/jobs?limit=50&state=running")},
		{"Jobs, held", 0, list("/jobs?limit=50&held=true")},
		{"Job", 1, []read{{"/jobs/{ready}?failures=1000", 2}, {"/jobs/{ready}/explain", 2}}},
		{"Search by id", 0, once("/jobs/search?limit=50&id={old}")},
		{"Search by kind", 0, once("/jobs/search?limit=50&kind=email.send&state=completed")},
		{"Search by tag", 0, once("/jobs/search?limit=50&tag=tenant-7")},
		{"Search by args", 0, once("/jobs/search?limit=50&args=account%3D4711")},
		{"Queues", 3, list("/queues?limit=50")},
		{"Limits", 0, list("/limits?limit=50")},
		{"Workers", 1, []read{{"/workers?limit=50", 2}, {"/workers/circuits", 2}, {"/reaper", 2}}},
		{"Bulk operations", 0, list("/bulks?limit=50")},
		{"Bulk operation", 2, []read{{"/bulks/{bulk}", 1}}},
		{"Audit log", 1, list("/audit?limit=50")},
		{"Audit log, last second", 0, list("/audit?limit=50&since=1s")},
		{"Audit log, one past day", 0, list("/audit?limit=50&since=5d&until=4d")},
		{"Audit log, until two days ago", 0, list("/audit?limit=50&until=2d")},
		{"Audit log, a rare action", 0, list("/audit?limit=50&action=cancel")},
		{"Audit log, an unknown actor", 0, list("/audit?limit=50&actor=nobody")},
		{"Audit log, one job", 0, list("/audit?limit=50&job={dead}")},
	}
}

// timePages prints how long each page waits for all of its first answers: the first time, and the median of three. It repeats
// no page that takes seconds.
func (b *bench) timePages(t *testing.T, pages []page) {
	t.Helper()
	var table strings.Builder
	table.WriteString("\n| Page | First, ms | Median, ms | |\n| --- | ---:| ---:| --- |\n")
	for _, p := range pages {
		t.Run(p.name, func(t *testing.T) {
			var times []time.Duration
			for len(times) == 0 || b.measuring && len(times) < 3 && times[0] < 4*pageTarget {
				var g errgroup.Group
				began := time.Now()
				for _, read := range p.reads {
					r := b.request(t, read.request)
					g.Go(func() error {
						_, _, err := b.send(r)
						return err
					})
				}
				assert.NoError(t, g.Wait())
				times = append(times, time.Since(began))
			}
			verdict := ""
			if slices.Max(times) >= pageTarget {
				verdict = "too slow"
			}
			fmt.Fprintf(&table, "| %s | %d | %d | %s |\n", p.name, times[0].Milliseconds(), median(times).Milliseconds(), verdict)
		})
	}
	t.Log(table.String())
}

func median[T ~int64 | ~float64](values []T) T {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}
