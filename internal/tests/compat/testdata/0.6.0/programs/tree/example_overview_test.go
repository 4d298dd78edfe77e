package tree_test

import (
	"fmt"
	"log"
	"time"

	"github.com/coppicehq/coppice/tree"
)

type (
	Album   struct{ ID int }
	Resize  struct{ Path string }
	Publish struct{ Album int }
	Alert   struct{ To string }
)

func (Album) Kind() string   { return "album" }
func (Resize) Kind() string  { return "resize" }
func (Publish) Kind() string { return "publish" }
func (Alert) Kind() string   { return "alert" }

// An album waits for two photos. The plan shows what an insert would write.
func Example() {
	media := tree.Queue("media") // children do not inherit it
	album := tree.New(Album{ID: 7}, media).Add(
		tree.New(Resize{Path: "a.png"}, media),
		tree.New(Resize{Path: "b.png"}, media, tree.MaxAttempts(3)),
	)

	plan, err := tree.NewPlan(album)
	if err != nil {
		log.Fatal(err)
	}
	for _, job := range plan.Specs {
		fmt.Printf("%s %s in %s, %d attempts\n", job.Kind, job.Args, job.Queue, job.MaxAttempts)
	}
	// Output:
	// album {"ID":7} in media, 10 attempts
	// resize {"Path":"a.png"} in media, 10 attempts
	// resize {"Path":"b.png"} in media, 3 attempts
}

// An album is published after an approval. If a step fails, the editors are alerted.
func Example_pipeline() {
	release := tree.NewGroup(tree.OnMissing(tree.MissingCancel), tree.OnFailure(tree.New(Alert{To: "editors"}))).Add(
		tree.New(Resize{Path: "cover.png"}, tree.Key("resize")),
		tree.WaitFor("approval", 48*time.Hour, tree.Key("approve"), tree.After("resize")),
		tree.New(Publish{Album: 7}, tree.Key("publish"), tree.After("approve")),
	)

	plan, err := tree.NewPlan(release)
	if err != nil {
		log.Fatal(err)
	}
	for _, step := range plan.Specs[1:] {
		fmt.Println(step.ChildKey, "is blocked:", step.Blocked())
	}
	// Output:
	// resize is blocked: false
	// approve is blocked: true
	// publish is blocked: true
}
