package network

import (
	"errors"
	"os"
	"path/filepath"

	"muster/node/netmap"
	"muster/node/network/dns/nameserver"
)

// DeleteClusterFiles deletes the network map, the map requests and the DNS records that are saved in dir, so that a node
// does not use them in the next cluster that it joins.
func DeleteClusterFiles(dir string) error {
	return errors.Join(os.RemoveAll(filepath.Join(dir, netmap.File)), os.RemoveAll(filepath.Join(dir, demandFile)),
		nameserver.DeleteSavedRecords(dir))
}
