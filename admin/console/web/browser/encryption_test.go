package browser_test

import (
	"fmt"
	"testing"

	"github.com/coppicehq/coppice/engine"
)

func testEncrypted(t *testing.T, s *site, b *tab) {
	t.Helper()
	id := s.insertDead(t, anyJob{"sealed", `["coppice.encrypted",1,"2026-01","AAAA"]`}, engine.By{Actor: "test"})
	b.visit(fmt.Sprint("/dead-letters/", id))
	b.see("Encrypted with key 2026-01")
	b.assertAccessible("encrypted")
	b.click("Edit args")
	b.fill("Field", "name")
	b.fill("New value", "ann")
	b.seeIn("dialog", "only by a program that has the encryption keys")
}
