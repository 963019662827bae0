//go:build e2e && long && linux

package changes_test

import "testing"

// TestE2ESoakThousandCuts is TestE2ECuts for faults that accumulate.
func TestE2ESoakThousandCuts(t *testing.T) { cutBetweenFilms(t, 1000) }
