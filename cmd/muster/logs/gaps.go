package logs

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"muster/cmd/muster/cli"
	"muster/cmd/muster/output"
	"muster/node/client"
)

// noteRotation warns if rotation has deleted output between a stream's position and the chunk that was read for it.
func (r *reader) noteRotation(ctx context.Context, s *stream, chunk client.OutputChunk) error {
	p := r.printer
	first := !s.begun
	s.begun = true

	// A search and --since skip output too, so only the oldest retained position shows whether some is lost.
	onlyTail := p.Tail != nil && p.Grep == nil
	mayLackStart := first && chunk.Position > 0 && !onlyTail
	jumped := !first && p.Grep == nil && chunk.Position > s.position
	if !mayLackStart && !jumped {
		return nil
	}

	oldest, err := r.agent.ReadTimedOutput(ctx, r.Sandbox+"/"+s.name, 0, 0)
	if err != nil {
		return err
	}
	if oldest.Position > 0 && s.position <= oldest.Position {
		p.Notef("warning: earlier %s of task %s has been rotated away", s.name, r.Task)
	}
	return nil
}

// skip records why the output of an optional source is unavailable, for reportSkipped.
func (p *Printer) skip(s Source, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	key := [2]string{s.Name, fmt.Sprint(cli.DescribeError(err, p.nodes))}
	p.skipped[key] = append(p.skipped[key], s.Task)
}

// reportSkipped prints one warning for all tasks with the same name and cause, because there can be hundreds.
func (p *Printer) reportSkipped() {
	p.mu.Lock()
	skipped := p.skipped
	p.skipped = map[[2]string][]string{}
	p.mu.Unlock()

	compare := func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }
	for _, key := range slices.SortedFunc(maps.Keys(skipped), compare) {
		tasks := skipped[key]
		which := "task " + tasks[len(tasks)-1]
		if len(tasks) > 1 {
			which += " and " + output.Count(len(tasks)-1, "earlier task")
		}
		p.Notef("warning: %s: no output is available for %s: %s", key[0], which, key[1])
	}
}
