//go:build e2e && long && soak && linux

package recording_test

import "testing"

func TestE2ERecordManyKills(t *testing.T) { killRecorders(t, 5, 40) }
