package nightly

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"net/url"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/internal/params"
	"github.com/coppicehq/coppice/tree"
)

const (
	tickHour      = 2 // in UTC
	eurosPerOrder = 37
)

// run is the root of a pipeline's run. The schedule adds its param.
type run struct {
	name string
	Day  string `json:"day,omitempty"`
	Hour string `json:"hour,omitempty"`
}

// Kind implements tree.Args.
func (r run) Kind() string { return params.RootKindPrefix + r.name }

type step struct {
	Name string `json:"step"`
}

// Kind implements tree.Args.
func (step) Kind() string { return "nightly.step" }

func definitions(firstTick time.Time) []schedule.Definition {
	newStep := func(key string, options ...tree.Option) *tree.Node {
		return tree.New(step{key}, tree.Key(key), tree.Queue(Queue), tree.MaxAttempts(1)).With(options...)
	}
	daily := func(name, description string, steps ...*tree.Node) schedule.Definition {
		return schedule.Definition{
			Name: name, Description: description, Job: tree.New(run{name: name}, tree.Queue(Queue)).Add(steps...),
			Cron: fmt.Sprintf("0 %d * * *", tickHour), Start: firstTick, Params: []schedule.Param{{Name: "day", Date: "-1d"}}, ContinueOnFailure: true,
		}
	}
	visits := daily("visits", "Imports the visits of each hour", newStep("import"))
	visits.Cron = "@hourly"
	visits.Start = firstTick.Truncate(day).Add(time.Hour - day)
	visits.Params = []schedule.Param{{Name: "hour", Time: "-1h"}}
	visits.Overlap = schedule.OverlapAllow
	visits.Missed = schedule.MissedAll
	visits.Window = 2 * day
	visits.Pace = 1000
	total := tree.Need{Schedule: "revenue", Step: "total"}
	return []schedule.Definition{
		visits,
		daily("orders", "Loads the day's orders from the shop's export", newStep("extract"), newStep("load", tree.After("extract"))),
		daily("rates", "Fetches the day's exchange rates", newStep("fetch")),
		daily("revenue", "Adds up the orders in euros",
			newStep("total", tree.Needs(tree.Need{Schedule: "orders", Step: "load"}, tree.Need{Schedule: "rates", Step: "fetch"}))),
		daily("payouts", "Pays the sellers their share", newStep("split", tree.Needs(total)), newStep("transfer", tree.After("split"), tree.Once())),
		daily("dashboard", "Refreshes the charts of the sales team", newStep("refresh", tree.Needs(total, tree.Need{Schedule: "visits", Step: "import"}))),
	}
}

func (p *Pipelines) newWorker() (*engine.Worker, error) {
	reg := engine.NewRegistry()
	engine.MustWork(reg, p.runStep)
	for _, definition := range definitions(time.Time{}) {
		engine.MustFinalize(reg, func(context.Context, *engine.Job[run], *engine.Children) (engine.None, error) {
			return engine.None{}, nil
		}, engine.HandlerKind(run{name: definition.Name}.Kind()))
	}
	return engine.NewWorker(p.client, reg, engine.WorkerConfig{
		Name: "nightly", Queues: map[string]engine.QueueConfig{Queue: {MaxRunning: 30}}, PollInterval: 200 * time.Millisecond,
	})
}

// dayOf returns the day that a nightly tick is for.
func dayOf(tick time.Time) string { return tick.Add(-day).Format(time.DateOnly) }

// ordersOf returns the true number of a day's orders.
func ordersOf(day string) int { return 1900 + int(crc32.ChecksumIEEE([]byte(day))%300) }

func (p *Pipelines) runStep(ctx context.Context, job *engine.Job[step]) (map[string]int, error) {
	tick, err := schedule.TickOf(ctx, job.JobInfo)
	if err != nil {
		return nil, engine.NotDone(err)
	}
	day := dayOf(tick.Time)
	exported := ordersOf(day)
	if p.isPast.Load() && day == p.WrongDay {
		exported /= 9
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	switch job.Args.Name {
	case "import":
		return map[string]int{"rows": 300 + 40*min(tick.Time.Hour(), 24-tick.Time.Hour())}, nil
	case "extract":
		job.Logger().InfoContext(ctx, "read the shop's export", "file", "orders-"+day+".csv", "rows", exported)
		return map[string]int{"rows": exported}, nil
	case "load":
		p.orders[day] = exported
		return map[string]int{"rows": exported}, nil
	case "fetch":
		if p.isPast.Load() && day == p.FailedDay {
			job.Logger().WarnContext(ctx, "the provider of the rates does not answer")
			return nil, &url.Error{Op: "Get", URL: "https://rates.example/v1/daily", Err: errors.New("context deadline exceeded")}
		}
		return map[string]int{"currencies": 31}, nil
	case "total":
		p.revenue[day] = eurosPerOrder * p.orders[day]
	case "transfer":
		p.transfers[day]++
	}
	return map[string]int{"euros": p.revenue[day]}, nil
}
