package fetch

import (
	"context"
	"errors"
	"fmt"
	"io"

	"muster/isolate"
)

// fetchInputs stores the files of spec.Inputs in the sandbox.
func (f *Fetcher) fetchInputs(ctx context.Context, spec *isolate.Spec) error {
	if spec.Inputs == nil {
		return nil
	}
	j, err := f.newJob(spec)
	if err == nil {
		err = spec.Inputs(ctx, func(dir string, archive io.Reader) error {
			return j.owner.Do(func() error { return j.unpackInto(ctx, dir, archive) })
		})
		if err != nil {
			j.logf("%v", err)
		}
		err = errors.Join(err, j.close())
	}
	if err == nil || ctx.Err() != nil {
		return err
	}
	return fmt.Errorf("%w: %w", isolate.ErrStart, err)
}

// unpackInto extracts a tar archive into a directory of the sandbox. The archive cannot write outside that directory.
func (j *job) unpackInto(ctx context.Context, dir string, archive io.Reader) error {
	if err := j.sandbox.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	root, err := j.sandbox.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	x := &unpacker{ctx: ctx, root: root, guard: j.guard}
	if err := x.tar(&headerLimitReader{contextReader{ctx, archive}, j.guard, maxEntries * 4096}); err != nil {
		return err
	}
	return x.finish()
}
