package enginetest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coppicehq/coppice/engine"
	"github.com/coppicehq/coppice/engine/enginetest"
	"github.com/coppicehq/coppice/tree"
)

// planned returns nodes as the children of a fan-out.
func planned(t *testing.T, nodes ...*tree.Node) enginetest.Jobs {
	t.Helper()
	return enginetest.Call(t, withTask(returning(nil, engine.FanOut(nodes...))), tree.New(task{}), enginetest.Input{}).Children
}

func TestAMismatchShowsTheClosestJobs(t *testing.T) {
	t.Parallel()
	jobs := planned(t,
		tree.New(Mail{To: "b", Subject: "Bye"}),
		tree.New(Album{Photos: []string{"a", "c", "d"}}).Add(tree.New(Mail{To: "a", Subject: "Hi"}, tree.Delay(time.Minute))))
	one := func(p enginetest.Pattern) string { return failure(t, func(t testing.TB) { jobs.RequireOne(t, p) }) }
	require.Equal(t, `enginetest: want 1 of mail {"To":"a","Subject":"Hi"} Delay=1h0m0s, found 0
  job #3 differs:
    Delay: got 1m0s, want 1h0m0s
  job #1 differs:
    args.Subject: got "Bye", want "Hi"
    args.To: got "b", want "a"
    Delay: got 0s, want 1h0m0s`, one(enginetest.Like(Mail{To: "a", Subject: "Hi"}, tree.Delay(time.Hour))))
	require.Equal(t, `enginetest: want 1 of album {"Photos":["a","b"]}, found 0
  job #2 differs:
    args.Photos[1]: got "c", want "b"
    args.Photos[2]: got "d", want nothing`, one(enginetest.Like(Album{Photos: []string{"a", "b"}})))
	require.Equal(t, `enginetest: want 1 of mail, found 2
  job #1 has args {"To":"b","Subject":"Bye"}
  job #3 has args {"To":"a","Subject":"Hi"}`, one(enginetest.OfKind("mail")))
	require.Equal(t, "enginetest: want 1 of email, found 0\n  the other kinds are [\"album\" \"mail\"]", one(enginetest.OfKind("email")))
	require.Contains(t, one(enginetest.OfKind("album").Where(func(j *enginetest.Job) bool { return j.Key != "" })), "the condition is false")
	require.Contains(t, one(enginetest.Pattern{}), "the pattern has no kind")
	require.Contains(t, one(enginetest.Like(nil)), "the pattern is invalid")
	require.Contains(t, failure(t, func(t testing.TB) { enginetest.Jobs{}.RequireOne(t, enginetest.OfKind("mail")) }), "there are no jobs")
	require.Len(t, jobs.RequireCount(t, 2, enginetest.OfKind("mail", tree.Queue(tree.DefaultQueue))), 2)
}

func TestAShapeIsComparedLineByLine(t *testing.T) {
	t.Parallel()
	album := func(last string) *tree.Node {
		n := tree.New(Album{})
		for range 9 {
			n.Add(tree.New(Resize{"a"}))
		}
		return n.Add(tree.New(Resize{last}, tree.Key("the end")))
	}
	jobs := planned(t, album("a"), album("b"), tree.New(Mail{}, tree.Queue("mail")))
	shape := func(text string) string { return failure(t, func(t testing.TB) { jobs.RequireShape(t, text) }) }
	jobs.RequireShape(t, "# two albums\n\talbum x2\r\n\t\tresize x9 args={ \"Photo\": \"a\" }\n\t\tresize key=\"the end\"\n\tmail # last")
	require.Equal(t, `enginetest: the jobs have another shape (- want, + got)
  ...
    resize args={"Photo":"a"}
    resize args={"Photo":"a"}
    resize args={"Photo":"a"}
-   resize args={"Photo":"a"}
- mail queue=default
+   resize key="the end" args={"Photo":"b"}
+ mail queue=mail`, shape("album x2\n resize args={\"Photo\":\"a\"} x10\nmail queue=default"))
	require.Contains(t, shape("album x2\n resize x10\n mail"), "+ mail")
	require.Contains(t, shape(""), "+ album")

	for text, want := range map[string]string{
		"album complete":               `line 1, "album complete": "complete" is not a state [`,
		"album x0":                     `"x0" is not a state`,
		"album\n    resize\n  resize":  `line 3, "resize": its indentation matches no line above it`,
		"album result={":               "result: the value is not JSON",
		`album key="a`:                 "key: the quoted text is not a Go string",
		"album x100000\n resize x1000": "it has more than 100000 jobs",
	} {
		require.Contains(t, shape(text), want)
	}
}

func drawJobs(t *rapid.T, depth int) (jobs enginetest.Jobs) {
	for range rapid.IntRange(0, 3-depth).Draw(t, "jobs") {
		jobs = append(jobs, &enginetest.Job{
			Kind: rapid.StringN(1, 3, -1).Draw(t, "kind"), Key: rapid.String().Draw(t, "key"), Error: rapid.String().Draw(t, "error"),
			State: rapid.SampledFrom(tree.States()).Draw(t, "state"), Children: drawJobs(t, depth+1),
		})
	}
	return jobs
}

func TestPrintedJobsAreTheirOwnShapeAndNoOther(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		jobs := drawJobs(t, 0)
		shape := jobs.String()
		require.Empty(t, runFake(func(t testing.TB) { jobs.RequireShape(t, shape) }).failures)
		if all := jobs.All(); len(all) > 0 {
			changed := rapid.SampledFrom(all).Draw(t, "changed")
			changed.Children = append(changed.Children, &enginetest.Job{Kind: "added"})
			diff := runFake(func(t testing.TB) { jobs.RequireShape(t, shape) }).failures[0]
			require.Equal(t, []int{1, 0}, []int{strings.Count(diff, "\n+"), strings.Count(diff, "\n-")}, diff)
		}
	})
}
