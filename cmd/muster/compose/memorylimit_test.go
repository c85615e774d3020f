package compose

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"
)

func TestLoadStopsAtMemoryLimit(t *testing.T) {
	_, err := limitMemory(func() (*types.Project, error) {
		defer runtime.KeepAlive(make([]byte, 2*maxLoadMemory))
		<-t.Context().Done()
		return nil, nil
	})
	if !errors.Is(err, errProjectTooLarge) {
		t.Errorf("got %v, want errProjectTooLarge", err)
	}
}

func TestLargePortRangeIsRejected(t *testing.T) {
	_, err := runConfig(t, map[string]string{"compose.yaml": `services: {a: {image: a, ports: ["1-4097:1-4097"]}}`})
	if !strings.Contains(fmt.Sprint(err), "more than 4096 ports") {
		t.Errorf("got %v, want an error about the ports", err)
	}
}
