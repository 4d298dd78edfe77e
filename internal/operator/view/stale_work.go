package view

import (
	"github.com/coppicehq/coppice/internal/store/recovery/deadletter"
	"github.com/coppicehq/coppice/tree"
)

// StalledKeyWarning is a stalled key with a sentence about it.
type StalledKeyWarning struct {
	tree.StalledKey

	Text string `json:"text"`
}

func describeStalledKey(k tree.StalledKey) string { return deadletter.StalledKeyFinding(k).Text }
