package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"testing"
)

func TestRaftDoesNotRepeatALoggedError(t *testing.T) {
	for err, want := range map[error]bool{errors.New("refused"): true, fmt.Errorf("dial: %w", ErrLogged): false} {
		var out bytes.Buffer
		newRaftLog(slog.New(slog.NewTextHandler(&out, nil))).Error("failed to make requestVote RPC", "error", err)
		if logged := out.Len() > 0; logged != want {
			t.Errorf("%v: logged = %t, want %t", err, logged, want)
		}
	}
}
