package usage

import (
	"fmt"
	"os"
	"testing"

	"muster/deploy/e2e"
)

func TestMain(m *testing.M) {
	if os.Getenv(withoutPrograms) != "" {
		fmt.Fprintln(os.Stderr, becomeWithoutPrograms(os.Args[1:]))
		os.Exit(1)
	}
	e2e.Main(m)
}
