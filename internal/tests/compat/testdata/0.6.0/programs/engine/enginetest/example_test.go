package enginetest_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/engine/schedule"
	"github.com/coppicehq/coppice/tree"
)

// In these examples, asTest stands for a test function, and handlers returns the application's registry.
func Example() {
	asTest(func(t testing.TB) {
		env := enginetest.New(t, handlers(), enginetest.Config{})
		env.Inject(t, enginetest.Like(Resize{"b.jpg"}), enginetest.Fail(errors.New("disk full")).Times(2))

		album := env.Run(t, tree.New(Album{Photos: []string{"a.jpg", "b.jpg"}}))

		album.RequireShape(t, `
			album completed result=200
			  resize completed key=a.jpg attempt=1
			  resize completed key=b.jpg attempt=3`)
		env.Jobs(t).RequireOne(t, enginetest.OfKind("mail", tree.Queue("mail"), tree.Delay(time.Hour)))
		fmt.Println(enginetest.Result[int](t, album))
	})
	// Output: 200
}

func ExampleCall() {
	asTest(func(t testing.TB) {
		attempt := enginetest.Call(t, handlers(), tree.New(Album{Photos: []string{"a.jpg", "b.jpg"}}), enginetest.Input{})
		attempt.Require(t, engine.StatusFannedOut)
		attempt.Children.RequireOne(t, enginetest.Like(Resize{"a.jpg"}))
		fmt.Println(attempt.Children)
	})
	// Output:
	// resize key=a.jpg
	// resize key=b.jpg
}

func ExampleCall_finalizer() {
	asTest(func(t testing.TB) {
		attempt := enginetest.Call(t, handlers(), tree.New(Album{}, tree.Tolerate(1)), enginetest.Input{
			Children: []enginetest.Child{{Result: 30}, {Result: 12}, {Err: errors.New("corrupt")}},
		})
		attempt.Inserted.RequireOne(t, enginetest.Like(Mail{To: "owner@example.com", Subject: "2 of 3 photos"}))
		fmt.Println(enginetest.Result[int](t, attempt))
	})
	// Output: 42
}

func ExampleEnv_Advance() {
	asTest(func(t testing.TB) {
		env := enginetest.New(t, handlers(), enginetest.Config{})
		env.Insert(t, tree.New(Mail{}, tree.Delay(48*time.Hour)))
		fmt.Println(len(env.RunFor(t, 47*time.Hour)))
		env.Advance(t, time.Hour)
		fmt.Println(env.Step(t))
		env.Advance(t, tree.DefaultHistoryRetention+time.Hour)
		fmt.Println(len(env.Jobs(t)))
	})
	// Output:
	// 0
	// job 1 (mail), attempt 1: completed
	// 0
}

func ExampleEnv_Inject() {
	asTest(func(t testing.TB) {
		env := enginetest.New(t, handlers(), enginetest.Config{})
		env.Inject(t, enginetest.OfKind("mail"), enginetest.LoseWorker(), enginetest.DeliverTwice())
		env.Insert(t, tree.New(Mail{}))
		for _, attempt := range env.Drain(t) {
			fmt.Println(attempt.Number, attempt.Status)
		}
	})
	// Output:
	// 1 lost
	// 2 lost
	// 2 completed
}

// This test fails, and shows why.
func ExampleJob_RequireShape() {
	asTest(func(t testing.TB) {
		env := enginetest.New(t, handlers(), enginetest.Config{})
		album := env.Run(t, tree.New(Album{Photos: []string{"a.jpg", "notes.txt"}}, tree.Tolerate(1)))
		album.RequireShape(t, `
			album completed
			  resize completed x2`)
	})
	// Output:
	// enginetest: the jobs have another shape (- want, + got)
	//   album completed
	//     resize completed
	// -   resize completed
	// +   resize dead key=notes.txt reason=fatal # the photo is corrupt
}

func ExampleEnv_RunFor() {
	asTest(func(t testing.TB) {
		env := enginetest.New(t, handlers(), enginetest.Config{
			Schedules:     []schedule.Definition{{Name: "digest", Cron: "0 9 * * MON-FRI", Job: tree.New(Mail{Subject: "Digest"})}},
			SchedulesFrom: time.Date(2026, time.March, 6, 12, 0, 0, 0, time.UTC), // a Friday
		})
		env.RunFor(t, 4*24*time.Hour)
		env.Jobs(t).RequireShape(t, "mail completed x2")
		for _, job := range env.Jobs(t) {
			fmt.Println(job.Options.Meta[schedule.MetaTime])
		}
	})
	// Output:
	// 2026-03-09T09:00:00Z
	// 2026-03-10T09:00:00Z
}

func ExampleEnv_Reset() {
	asTest(func(t testing.TB) {
		pool := applicationPool(t)

		env := enginetest.New(t, handlers(), enginetest.Config{Pool: pool})
		env.Reset(t)
		env.Step(t, env.Insert(t, tree.New(Mail{To: "ann"}))).Require(t, engine.StatusCompleted)
		env.Jobs(t).RequireMany(t, enginetest.Like(Mail{To: "ann"}))
	})
	// Output:
}
