package fetch

import (
	"fmt"
	"testing"

	"muster/offers/resource"
)

func disk(t *testing.T, mb int) resource.Set {
	t.Helper()
	s, err := resource.Parse(fmt.Sprintf("cpus:1;disk:%d", mb))
	if err != nil {
		t.Fatal(err)
	}
	return s
}
