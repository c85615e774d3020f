package trial

import (
	"os"
	"strings"
	"sync"
)

// maxOutput is the number of bytes of a failed daemon's output that are kept.
const maxOutput = 2000

// outputTail copies a daemon's output to standard error, and keeps its end.
type outputTail struct {
	mu   sync.Mutex
	text []byte
}

func (t *outputTail) Write(b []byte) (int, error) {
	t.mu.Lock()
	t.text = append(t.text, b...)
	t.text = t.text[max(0, len(t.text)-maxOutput):]
	t.mu.Unlock()
	_, _ = os.Stderr.Write(b) // a broken log must not fail the trial
	return len(b), nil
}

func (t *outputTail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	text := strings.TrimSpace(strings.ToValidUTF8(string(t.text), "?"))
	if _, rest, ok := strings.Cut(text, "\n"); ok && len(t.text) == maxOutput {
		return rest // the first line is incomplete
	}
	return text
}
