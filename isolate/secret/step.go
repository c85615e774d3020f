package secret

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"muster/isolate"
	"muster/offers/mesos"
)

// Step resolves the environment variables of a command that reference secrets.
type Step struct{ Dir }

var _ isolate.Step = Step{}

// Name returns the step's name for use in error messages.
func (Step) Name() string { return "secrets" }

// Prepare adds the resolved variables to spec.Env, which must not already contain them.
func (s Step) Prepare(_ context.Context, spec *isolate.Spec) error {
	for _, v := range spec.Command.GetEnvironment().GetVariables() {
		if !Refers(v) {
			continue
		}
		value, err := s.Value(v.GetSecret())
		if err == nil && bytes.IndexByte(value, 0) >= 0 {
			err = errors.New("the secret contains a null byte")
		}
		if err != nil {
			return fmt.Errorf("%w: environment variable %s: %w", isolate.ErrStart, v.GetName(), err)
		}
		spec.Env = append(slices.Clip(spec.Env), v.GetName()+"="+trimNewline(value))
	}
	return nil
}

// trimNewline removes the trailing newline that editors and echo add, which would otherwise become part of a password.
func trimNewline(value []byte) string {
	text, ended := strings.CutSuffix(string(value), "\n")
	if ended {
		text = strings.TrimSuffix(text, "\r")
	}
	return text
}

// Cleanup does nothing, because Prepare only changes the Spec.
func (Step) Cleanup(context.Context, isolate.ID) error { return nil }

// List returns nil, because the step keeps no state.
func (Step) List() ([]isolate.ID, error) { return nil, nil }

// Refers reports whether a variable's value is a reference to a secret.
func Refers(v *mesos.Environment_Variable) bool {
	return v.GetType() == mesos.Environment_Variable_SECRET && v.GetSecret().GetType() == mesos.Secret_REFERENCE
}
