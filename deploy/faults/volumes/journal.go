package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"muster/deploy/faults/oracle"
)

// journal is the file to which the writers and the operator append. It is outside the machines' disks.
type journal struct {
	file   *os.File
	offset int64 // of the first line that the oracle has not seen
	oracle *oracle.Oracle
	err    error // fails the trial at the end of the round
}

func createJournal(name string) (*journal, error) {
	file, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	return &journal{file: file, oracle: oracle.New(), err: file.Chmod(0o666)}, nil // PostgreSQL does not run as root
}

// record appends a line of the operator.
func (j *journal) record(kind string, i instance, data oracle.Data) {
	_, err := fmt.Fprintln(j.file, kind, i, "-", data)
	j.err = errors.Join(j.err, err)
}

// read applies the new lines, and returns the oracle.
func (j *journal) read() *oracle.Oracle {
	text, err := io.ReadAll(io.NewSectionReader(j.file, j.offset, 1<<40))
	for line := range strings.Lines(string(text)) {
		if strings.HasSuffix(line, "\n") {
			j.offset += int64(len(line))
			err = errors.Join(err, j.oracle.Apply(line))
		}
	}
	j.err = errors.Join(j.err, err)
	return j.oracle
}

func (j *journal) current(i instance) oracle.Data { return j.read().Current(string(i)) }
