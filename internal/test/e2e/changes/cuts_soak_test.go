//go:build e2e && long && soak && linux

package changes_test

import "testing"

// TestE2EThousandCuts is TestE2ECuts for faults that accumulate.
func TestE2EThousandCuts(t *testing.T) { cutBetweenFilms(t, 1000) }
