package mesos

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// sizes lists the byte units that Mesos uses. "B" comes last because it is a suffix of the other units. Mesos: stout,
// bytes.hpp.
var sizes = []struct {
	name  string
	shift int
}{{"TB", 40}, {"GB", 30}, {"MB", 20}, {"KB", 10}, {"B", 0}}

// ParseBytes parses a size such as "64MB" and returns it in bytes. "0B" is valid.
func ParseBytes(text string) (int64, error) {
	for _, u := range sizes {
		digits, ok := strings.CutSuffix(strings.TrimSpace(text), u.name)
		if !ok {
			continue
		}
		n, err := strconv.ParseInt(digits, 10, 64)
		if err != nil || n < 0 || n > math.MaxInt64>>u.shift {
			break
		}
		return n << u.shift, nil
	}
	return 0, fmt.Errorf("%q is not a size: expecting a number and B, KB, MB, GB or TB, such as 64MB", text)
}
