//go:build !linux

package testenv

import (
	"errors"
	"testing"
)

func mountTmpfs(testing.TB, string, string) error { return errors.ErrUnsupported }
