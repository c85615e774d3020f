package fetch

import (
	"fmt"

	"muster/offers/mesos"
)

// Precheck reports why no node could fetch a URI, whatever its settings. It does no I/O.
func Precheck(uri *mesos.CommandInfo_URI) error {
	if it, err := parse(uri, "/"); err != nil {
		return fmt.Errorf("fetch %q: %w", it.shown, err)
	}
	return nil
}
