package top

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"muster/cmd/muster/output"
	"muster/node/client"
)

// What a terminal is told, as all have understood it since the VT220.
const (
	enter    = "\x1b[?1049h\x1b[?25l" // a screen of its own, without a cursor
	leave    = "\x1b[?25h\x1b[?1049l"
	home     = "\x1b[H"
	lineEnd  = "\x1b[K\r\n"
	clearEnd = "\x1b[J"
)

const interrupt = 'C' & 0x1f // Ctrl-C is a key like any other where a program reads all

// screen is what live shows, and how.
type screen struct {
	out   *os.File
	by    order
	use   *Use
	err   error // why use is old, or not there yet
	every time.Duration
}

// live shows what is used until somebody presses q.
func live(ctx context.Context, nodes *client.Client, out *os.File, by order, every time.Duration) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var keys <-chan byte
	if in := int(os.Stdin.Fd()); term.IsTerminal(in) {
		before, err := term.MakeRaw(in)
		if err != nil {
			return fmt.Errorf("failed to put the terminal in raw mode: %w", err)
		}
		defer func() { _ = term.Restore(in, before) }() // what is left of a terminal that is gone
		keys = pressed(ctx)
	}
	resized := make(chan os.Signal, 1)
	signal.Notify(resized, unix.SIGWINCH)
	defer signal.Stop(resized)
	looks := watch(ctx, nodes, every)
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

// pressed gives the keys. Its goroutine may be reading when the program ends: nothing interrupts that.
func pressed(ctx context.Context) <-chan byte {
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

type glance struct {
	use *Use
	err error
}

// watch looks every so often. A cluster that takes longer than that to answer is not asked again meanwhile.
func watch(ctx context.Context, nodes *client.Client, every time.Duration) <-chan glance {
	looks := make(chan glance)
	go func() {
		for {
			u, err := look(ctx, nodes)
			select {
			case looks <- glance{u, err}:
			case <-ctx.Done():
				return
			}
			select {
			case <-time.After(every):
			case <-ctx.Done():
				return
			}
		}
	}()
	return looks
}

// draw writes the whole screen at once, over what is there.
func (s *screen) draw() error {
	width, height, err := term.GetSize(int(s.out.Fd()))
	if err != nil {
		return fmt.Errorf("failed to get the terminal size: %w", err)
	}
	var text bytes.Buffer
	p := &output.Printer{W: &text, Width: width}
	if s.use != nil {
		p.Line("%s: %d nodes, %d tasks, by %s   (c: CPU, m: memory, n: name, q: quit)", s.use.Cluster, len(s.use.Nodes), len(s.use.Tasks), s.by)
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

// frame is a text as a terminal is told to show it: no line is longer than that is wide, and none scrolls.
func frame(text []byte, width, height int) []byte {
	out := []byte(home)
	lines := bytes.Split(bytes.TrimSuffix(text, []byte("\n")), []byte("\n"))
	for i, line := range lines[:min(len(lines), max(0, height-1))] {
		if i > 0 {
			out = append(out, lineEnd...)
		}
		if runes := []rune(string(line)); len(runes) > width {
			line = []byte(string(runes[:width]))
		}
		out = append(out, line...)
	}
	return append(append(out, "\x1b[K"...), clearEnd...)
}
