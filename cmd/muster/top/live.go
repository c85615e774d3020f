package top

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/signal"
	"time"

	"github.com/mattn/go-runewidth"
	"golang.org/x/term"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
)

// Escape sequences for VT220-compatible terminals.
const (
	enter    = "\x1b[?1049h\x1b[?25l" // switch to the alternate screen and hide the cursor
	leave    = "\x1b[?25h\x1b[?1049l"
	home     = "\x1b[H"
	lineEnd  = "\x1b[K\r\n"
	clearEnd = "\x1b[J"
)

const interrupt = 'C' & 0x1f // in raw mode, Ctrl-C arrives as a byte instead of a signal

// screen is the state of the live display.
type screen struct {
	out   *os.File
	by    order
	use   *ClusterUsage
	err   error // error of the last refresh; if set, the use field is stale or nil
	every time.Duration
}

// live shows the usage and refreshes it until the user quits.
func live(ctx context.Context, nodes *client.Client, out *os.File, by order, every time.Duration) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var keys <-chan byte
	if in := int(os.Stdin.Fd()); term.IsTerminal(in) {
		before, err := term.MakeRaw(in)
		if err != nil {
			return fmt.Errorf("failed to put the terminal in raw mode: %w", err)
		}
		defer func() { _ = term.Restore(in, before) }() // fails only if the terminal is gone
		keys = readKeys(ctx)
	}
	resized := make(chan os.Signal, 1)
	cli.NotifyResize(resized)
	defer signal.Stop(resized)
	looks := pollUsage(ctx, nodes, every)
	s := &screen{out: out, by: by, every: every}
	fmt.Fprint(out, enter)
	defer fmt.Fprint(out, leave)
	for {
		if err := s.draw(); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-resized:
		case l := <-looks:
			if s.err = l.err; l.err == nil {
				s.use = l.use
			}
		case key, open := <-keys:
			if !open || key == 'q' || key == interrupt {
				return nil
			}
			if o, ok := map[byte]order{'c': byCPU, 'm': byMem, 'n': byName}[key]; ok {
				s.by = o
			}
		}
	}
}

// readKeys returns a channel of key presses. Its goroutine cannot be interrupted, and may still be blocked reading when
// the process exits.
func readKeys(ctx context.Context) <-chan byte {
	keys := make(chan byte)
	go func() {
		defer close(keys)
		for key := make([]byte, 1); ; {
			if n, err := os.Stdin.Read(key); n == 0 || err != nil {
				return
			}
			select {
			case keys <- key[0]:
			case <-ctx.Done():
				return
			}
		}
	}()
	return keys
}

type usageResult struct {
	use *ClusterUsage
	err error
}

// intervalPerNode lengthens the refresh interval in proportion to the cluster size, because the leader queries every
// node for each refresh.
const intervalPerNode = 3 * time.Millisecond

// pollUsage fetches the usage repeatedly. The interval starts after each response, so requests to a slow cluster never
// overlap.
func pollUsage(ctx context.Context, nodes *client.Client, every time.Duration) <-chan usageResult {
	looks := make(chan usageResult)
	go func() {
		wait := cli.Wait{Interval: every}
		_ = wait.Await(ctx, func() (bool, error) { // it fails only if ctx is done
			u, err := fetchUsage(ctx, nodes)
			if err == nil {
				wait.Interval = max(every, time.Duration(len(u.Nodes))*intervalPerNode)
			}
			select {
			case looks <- usageResult{u, err}:
			case <-ctx.Done():
			}
			return false, nil
		})
	}()
	return looks
}

// draw overwrites the whole screen with a single write.
func (s *screen) draw() error {
	width, height, err := term.GetSize(int(s.out.Fd()))
	if err != nil {
		return fmt.Errorf("failed to get the terminal size: %w", err)
	}
	var text bytes.Buffer
	p := &output.Printer{W: &text, Width: width}
	if s.use != nil {
		p.Line("%s: %s, %s, by %s   (c: CPU, m: memory, n: name, q: quit)",
			s.use.Cluster, output.Count(len(s.use.Nodes), "node"), output.Count(len(s.use.Tasks), "task"), s.by)
	}
	if s.err != nil {
		p.Line("failed to refresh: %v", s.err)
	}
	if s.use != nil {
		p.Line("")
		s.use.sort(s.by)
		s.use.show(p, height-bytes.Count(text.Bytes(), []byte("\n"))-1)
	}
	_, err = s.out.Write(frame(text.Bytes(), width, height))
	return err
}

// frame returns the escape sequences that draw text, clipped to the terminal size so that nothing wraps or scrolls.
func frame(text []byte, width, height int) []byte {
	out := []byte(home)
	lines := bytes.Split(bytes.TrimSuffix(text, []byte("\n")), []byte("\n"))
	for i, line := range lines[:min(len(lines), max(0, height-1))] {
		if i > 0 {
			out = append(out, lineEnd...)
		}
		out = append(out, runewidth.Truncate(string(line), width, "")...)
	}
	return append(append(out, "\x1b[K"...), clearEnd...)
}
