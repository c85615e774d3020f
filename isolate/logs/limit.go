package logs

import (
	"fmt"
	"strconv"
	"strings"

	"muster/offers/mesos"
)

const (
	// DefaultSize and DefaultKeep are the default Limit of an output file.
	DefaultSize = 10 << 20
	DefaultKeep = 9

	minSize = 4 << 10 // one page, as in Mesos
	maxKeep = 1000
)

// Limit sets the size at which an output file is rotated, and how much old output is kept: at most Keep files and at
// most Keep × Size bytes.
type Limit struct {
	Size int64 // in bytes; 0 disables rotation
	Keep int
}

// Default returns the default Limit.
func Default() Limit { return Limit{Size: DefaultSize, Keep: DefaultKeep} }

// WithOverrides returns a copy of the limit with overrides applied. size is a value such as "10MB". options is a list
// of logrotate options, of which only "rotate N" has an effect. An empty string overrides nothing. Errors do not name
// the setting, so the caller should add its name. Mesos: src/slave/container_loggers/lib_logrotate.hpp.
func (l Limit) WithOverrides(size, options string) (Limit, error) {
	if size != "" {
		n, err := mesos.ParseBytes(size)
		switch {
		case err != nil:
			return l, err
		case n != 0 && n < minSize:
			return l, fmt.Errorf("%q is too small: must be at least one page (%d bytes), or 0 for no limit", size, minSize)
		}
		l.Size = n
	}
	return l.withOptions(options)
}

// ignoredOptions lists the logrotate options that are accepted and ignored, because this package already behaves that
// way.
var ignoredOptions = map[string]bool{
	"missingok": true, "notifempty": true, "nocompress": true, "copytruncate": true, "nocreate": true,
	"nodateext": true, "nomail": true, "noolddir": true, "nosharedscripts": true, "nodelaycompress": true,
}

func (l Limit) withOptions(options string) (Limit, error) {
	words := strings.Fields(options)
	for i := 0; i < len(words); i++ {
		switch {
		case ignoredOptions[words[i]]:
		case words[i] != "rotate":
			return l, fmt.Errorf("option %q is not supported; only rotate N is supported", words[i])
		case i+1 == len(words):
			return l, fmt.Errorf("rotate requires the number of files to keep")
		default:
			i++
			n, err := strconv.Atoi(words[i])
			if err != nil || n < 0 || n > maxKeep {
				return l, fmt.Errorf("rotate %s: the number of files must be between 0 and %d", words[i], maxKeep)
			}
			l.Keep = n
		}
	}
	return l, nil
}
