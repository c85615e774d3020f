package cgroup

import (
	"strconv"
	"strings"

	"muster/telemetry"
)

// readIO2 sums the cgroup v2 file io.stat, which has one line per device: "8:0 rbytes=1 wbytes=2 rios=3 …".
func (g *Group) readIO2(f *fileReader, s *telemetry.Sample) {
	for line := range f.lines(g.io, "io.stat") {
		for field := range strings.FieldsSeq(line) {
			key, value, _ := strings.Cut(field, "=")
			n, err := strconv.ParseUint(value, 10, 64)
			if err != nil {
				continue // skip the device number
			}
			switch key {
			case "rbytes":
				s.ReadBytes += n
			case "wbytes":
				s.WriteBytes += n
			}
		}
	}
}

// readIO1 sums cgroup v1 lines such as "8:0 Read 1" and "8:0 Write 2". The blkio.throttle files count all block I/O,
// whether or not it is throttled.
func (g *Group) readIO1(f *fileReader, s *telemetry.Sample) {
	for line := range f.lines(g.io, "blkio.throttle.io_service_bytes_recursive") {
		field := strings.Fields(line)
		if len(field) != 3 {
			continue // skip the total over all devices
		}
		n, err := strconv.ParseUint(field[2], 10, 64)
		if err != nil {
			continue
		}
		switch field[1] {
		case "Read":
			s.ReadBytes += n
		case "Write":
			s.WriteBytes += n
		}
	}
}
