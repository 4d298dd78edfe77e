package webhook

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"

	"github.com/coppicehq/coppice/internal/operator/view"
	"github.com/coppicehq/coppice/internal/util/jsonedit"
)

// message is the body of a request. The lists are nil unless the job runs as a finalizer.
type message struct {
	view.JobFacts
	Inputs       json.RawMessage   `json:"inputs,omitempty"` // nil unless the job has dependencies
	Params       map[string]string `json:"params,omitempty"` // of a pipeline's run
	Page         *page             `json:"page,omitempty"`
	Results      []json.RawMessage `json:"results,omitzero"`
	DeadChildren []json.RawMessage `json:"dead_children,omitzero"`

	listBytes int
}

// page says that a message has only some of a finalizer's children.
type page struct {
	Number int             `json:"number"` // from 1
	Last   bool            `json:"last"`
	State  json.RawMessage `json:"state"` // the body of the response to the previous page
}

func (m *message) clearLists() {
	m.Results, m.DeadChildren, m.listBytes = []json.RawMessage{}, []json.RawMessage{}, 0
}

// id returns the webhook-id. It ignores what changes between attempts, and covers all that the response may depend on. A
// receiver that replays its response to a known id is then right even after args were edited, or a finalizer's round was
// repeated with more results. The creation time tells apart the jobs of different databases.
func (m *message) id() (string, error) {
	stable := *m
	stable.JobFacts = view.JobFacts{
		ID: m.ID, Kind: m.Kind, Args: m.Args, Round: m.Round, Children: m.Children, CreatedAt: m.CreatedAt,
	}
	text, err := jsonedit.Marshal(stable)
	digest := sha256.Sum256(text)
	return fmt.Sprintf("msg_%d_%d_%x", m.ID, m.Round, digest[:12]), err
}
