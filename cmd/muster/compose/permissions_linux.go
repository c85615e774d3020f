package compose

import (
	"os"
	"syscall"

	"muster/cmd/muster/compose/translate"
)

func statLocal(path string) (translate.Permissions, error) {
	info, err := os.Stat(path)
	if err != nil {
		return translate.Permissions{}, err
	}
	owner := info.Sys().(*syscall.Stat_t)
	return translate.Permissions{Mode: uint32(info.Mode().Perm()), UID: int(owner.Uid), GID: int(owner.Gid)}, nil
}
