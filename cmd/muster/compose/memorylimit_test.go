package compose

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/interpolation"
	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/compose-spec/compose-go/v2/types"
)

func TestLoadStopsAtMemoryLimit(t *testing.T) {
	_, err := limitMemory(t.Context(), func() (*types.Project, error) {
		defer runtime.KeepAlive(make([]byte, 2*maxLoadMemory))
		<-t.Context().Done()
		return nil, nil
	})
	if !errors.Is(err, errProjectTooLarge) {
		t.Errorf("got %v, want errProjectTooLarge", err)
	}
}

func TestRepeatedTextIsRejectedOnce(t *testing.T) {
	unchanged := func(text string, _ template.Mapping) (string, error) { return text, nil }
	o := loader.Options{Interpolate: &interpolation.Options{Substitute: unchanged}}
	limitExpandedText(&o)
	aliases := slices.Repeat([]any{strings.Repeat("x", 300_000)}, 20_000)
	_, err := interpolation.Interpolate(map[string]any{"args": aliases}, *o.Interpolate)
	if strings.Count(fmt.Sprint(err), errTooMuchText.Error()) != 1 {
		t.Errorf("got %.200v, want errTooMuchText once", err)
	}
}

func TestTooManyAliasesAreRejectedBeforeLoading(t *testing.T) {
	text := "x-0: &a " + strings.Repeat("x", 300_000) + "\nargs: [" + strings.Repeat("*a,", 20_000) + "]"
	if _, err := runConfig(t, map[string]string{"compose.yaml": text}); !strings.Contains(fmt.Sprint(err), "5000 aliases") {
		t.Errorf("got %.200v, want an error about the aliases", err)
	}
}

func TestInterruptStopsALoad(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	_, err := limitMemory(ctx, func() (*types.Project, error) {
		interrupt()
		<-t.Context().Done()
		return nil, nil
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want context.Canceled", err)
	}
}

func TestSubstitutionDepthIsLimited(t *testing.T) {
	for value, rejected := range map[string]bool{
		strings.Repeat("${A:-", 20_000) + strings.Repeat("}", 20_000): true,
		strings.Repeat("${A:-", 20) + strings.Repeat("}", 20):         false,

		strings.Repeat("${A-b}", 20_000): true,
		strings.Repeat("$${A-b}", 300):   false,
		strings.Repeat("${A-b}\n", 300):  false,
	} {
		text := fmt.Sprintf("name: a\nservices: {web: {image: a, environment: {B: %q}}}", value)
		_, err := runConfig(t, map[string]string{"compose.yaml": text})
		if (err != nil) != rejected || (rejected && !strings.Contains(err.Error(), "services.web.environment.B")) {
			t.Errorf("%.20q: got %.200v, want rejected = %t", value, err, rejected)
		}
	}
}
