//go:build e2e && long && soak && linux

package adapt_test

import "testing"

func TestE2EAdaptManyChanges(t *testing.T) {
	newAdaptLab(t).changeLayers(1000)
}

func TestE2EREMBWithoutExtension(t *testing.T) {
	newREMBLab(t).followLink("extension")
}
