package param

import "github.com/coppicehq/coppice/tree"

// Search selects jobs in any state.
type Search struct {
	ID    tree.ID `query:"id" minimum:"0" doc:"Only this job."`
	Queue Strings `query:"queue,explode" doc:"In one of these queues."`
	Kind  Strings `query:"kind,explode" doc:"Of one of these kinds."`
	State Strings `query:"state,explode" doc:"In one of these states."`
	Tag   Strings `query:"tag,explode" doc:"With all these tags."`
	Args  Strings `query:"args,explode" doc:"With args that match all these terms: path=value, or else a substring."`
	Text  string  `query:"text" doc:"With args that contain this text, in any letter case."`
	Where Strings `query:"where,explode" doc:"Meeting all these conditions, such as result.rows>=10000."`
}

// Columns adds fields to the rows of a list.
type Columns struct {
	Show Strings `query:"show,explode" doc:"Add these fields to each row, such as args.site."`
}

// Shown returns the names of the fields.
func (c Columns) Shown() []string { return c.Show }

// CountBy counts the rows of a list.
type CountBy struct {
	By     string `query:"by" default:"kind" doc:"The field to count by, such as args.site."`
	Limit  int    `query:"limit" minimum:"0" doc:"How many values to return: 100 by default, and reduced to 1,000."`
	Cursor string `query:"cursor" doc:"The value of next in the previous part."`
}

// TreeList selects the trees of a list.
type TreeList struct {
	TreeFilter
	Finished   bool `query:"finished" doc:"Include finished trees."`
	Incomplete bool `query:"incomplete" doc:"Only trees whose root completed although some of its children died or were cancelled, or after a delete, purge or dismissal at any depth."`
}
