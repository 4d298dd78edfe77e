package view

import (
	"github.com/coppicehq/coppice/internal/store/live/onfailure"
	"github.com/coppicehq/coppice/tree"
)

// DescribeFailureJobs counts the jobs of a preview and names the first few.
func DescribeFailureJobs(p *tree.FailurePreview) string { return onfailure.Describe(p) }
