//go:build !linux

package compose

import "muster/cmd/muster/compose/translate"

// statLocal is nil, because Docker Desktop lets every user of a container read a bind mount.
var statLocal func(path string) (translate.Permissions, error)
