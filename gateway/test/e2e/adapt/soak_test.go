//go:build e2e && long && linux

package adapt_test

import "testing"

func TestE2ESoakAdaptManyChanges(t *testing.T) {
	newAdaptLab(t).changeLayers(1000)
}

func TestE2ESoakREMBWithoutExtension(t *testing.T) {
	newREMBLab(t).followLink("extension")
}
