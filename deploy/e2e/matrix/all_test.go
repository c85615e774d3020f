//go:build matrix

package matrix

import "testing"

func TestMatrix(t *testing.T) {
	runMatrix(t, kinds, func(operation) bool { return true })
}
