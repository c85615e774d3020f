package config

import (
	"fmt"
	"strconv"
	"strings"
)

// AllowedUIDs returns the IDs in api_uids.
func (c Config) AllowedUIDs() (uids []int, _ error) {
	if c.APIUIDs == "" {
		return nil, nil
	}
	for text := range strings.SplitSeq(c.APIUIDs, ",") {
		uid, err := strconv.ParseUint(strings.TrimSpace(text), 10, 32)
		if err != nil {
			return nil, fmt.Errorf("%w: api_uids: %q is not a numeric user ID: see `id -u NAME`", ErrConfig, text)
		}
		uids = append(uids, int(uid))
	}
	return uids, nil
}
