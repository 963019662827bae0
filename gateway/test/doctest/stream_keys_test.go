//go:build e2e && long && linux

package doctest

import (
	"regexp"
	"testing"
)

func TestManualStreamKeys(t *testing.T) {
	p := openPage(t, "docs/access.md", "Stream keys")
	p.startSecured()
	secret := regexp.MustCompile(`sluicekey_studio_\w+`).FindString(p.run("keys create"))
	p.offer(201, local+"/whip/studio", secret)
	p.run("keys delete", "was deleted")
	p.offer(401, local+"/whip/studio", secret)
}
