//go:build !linux && !darwin && !windows

package client

import "errors"

func socketProgress(uintptr) (int64, error) { return 0, errors.ErrUnsupported }
