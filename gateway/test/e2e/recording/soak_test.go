//go:build e2e && long && linux

package recording_test

import "testing"

func TestE2ESoakRecordManyKills(t *testing.T) { killRecorders(t, 5, 40) }
