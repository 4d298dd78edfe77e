package dlqtype

// Comparison says what distinguishes dead letters from completed jobs of their kind.
type Comparison struct {
	Kinds     []KindComparison `json:"kinds" doc:"The 50 most frequent kinds, largest first."`
	MoreKinds int              `json:"more_kinds" doc:"The number of other kinds."`
	Hidden    int              `json:"hidden" doc:"Dead letters that were left out because their queue is hidden."`
	Sampled   bool             `json:"sampled" doc:"Only some of the dead letters or of the completed jobs were read."`
}

// KindComparison is the part of a [Comparison] for one kind.
type KindComparison struct {
	Kind      string  `json:"kind" doc:"The kind of the jobs."`
	Dead      int     `json:"dead" doc:"Dead letters that were read."`
	Completed int     `json:"completed" doc:"Completed jobs that were read. Without any, the traits are what most dead letters share."`
	Encrypted int     `json:"encrypted" doc:"Dead letters whose args were left out because they are encrypted."`
	Traits    []Trait `json:"traits" doc:"At most ten, greatest difference first."`
}

// Trait is something that dead letters have clearly more often than completed jobs.
// Its type can also be "version", with the application's version as its value.
type Trait struct {
	Type           string       `json:"type" doc:"arg, tag or worker."`
	Field          string       `json:"field" doc:"The path of an arg, such as user.region or items[].sku."`
	Value          string       `json:"value" doc:"An arg's JSON or its type, such as 'a string'; a tag; or a worker's id."`
	Absent         bool         `json:"absent" doc:"The trait is the lack of the field or tag."`
	Dead           int          `json:"dead" doc:"Dead letters with the trait."`
	DeadShare      float64      `json:"dead_share" doc:"Their share, from 0 to 1, of those in which it can be read."`
	Completed      int          `json:"completed" doc:"Completed jobs with the trait."`
	CompletedShare float64      `json:"completed_share" doc:"Their share."`
	Unusual        bool         `json:"unusual" doc:"It concerns args or tags, and no completed job that was read has it."`
	Usual          []UsualValue `json:"usual" doc:"Up to three values that completed jobs have instead."`
	Filter         TraitFilter  `json:"filter,omitzero" doc:"Add this and the kind to the filter to select the trait. Some traits have none."`
}

// UsualValue is a frequent value of completed jobs.
type UsualValue struct {
	Value     string `json:"value" doc:"As in the trait."`
	Completed int    `json:"completed" doc:"Completed jobs that have it."`
}

// TraitFilter is the condition of a dlq.Filter that selects a [Trait]. At most one field is set.
type TraitFilter struct {
	Args  string `json:"args,omitempty" doc:"JSON that the args contain."`
	Tag   string `json:"tag,omitempty" doc:"A tag."`
	Where string `json:"where,omitempty" doc:"A condition, such as version=7.31."`
}
