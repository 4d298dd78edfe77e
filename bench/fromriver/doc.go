// Package fromriver tests the recipes of docs/guides/river.md against River itself. It is in this module because Coppice's own
// does not depend on River.
package fromriver
