//go:build !linux && !darwin && !windows

package dirlock

import "errors"

func lockDir(string) (unlock func(), err error) { return nil, errors.ErrUnsupported }
