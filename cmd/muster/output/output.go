package output

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

// ShowMessage is like Show, but takes a response of the operator API. With -o json, it prints Mesos's JSON encoding.
func ShowMessage(c *cobra.Command, m proto.Message, table func(*Printer)) error {
	text, err := mesos.MarshalJSON(m)
	if err != nil {
		return err
	}
	return Show(c, json.RawMessage(text), table)
}

var formats = []string{"table", "wide", "json"}

// AddFlag adds -o to a command.
func AddFlag(c *cobra.Command) {
	c.Flags().VarP(new(format("table")), "output", "o", "output format: table, wide (all columns) or json")
	complete := cobra.FixedCompletions(formats, cobra.ShellCompDirectiveNoFileComp)
	_ = c.RegisterFlagCompletionFunc("output", complete) // cannot fail: the flag is defined above
}

// format is the value of -o. It rejects an unknown format before the command changes anything.
type format string

func (f *format) String() string { return string(*f) }
func (f *format) Type() string   { return "string" }

func (f *format) Set(text string) error {
	if *f = format(text); !slices.Contains(formats, text) {
		return errors.New("must be table, wide or json")
	}
	return nil
}

// WantsJSON reports whether -o selects JSON.
func WantsJSON(c *cobra.Command) bool { return c.Flag("output").Value.String() == "json" }

// IsWide reports whether -o asks for all columns.
func IsWide(c *cobra.Command) bool { return c.Flag("output").Value.String() == "wide" }

// widthVariable limits the width of tables also in a pipe, where scripts otherwise get all columns.
const widthVariable = "MUSTER_TABLE_WIDTH"

// IsForScript reports whether a table goes to a pipe with the default format. Scripts depend on the columns and
// words of such a table.
func IsForScript(c *cobra.Command) bool {
	return c.Flag("output").Value.String() == "table" && os.Getenv(widthVariable) == "" && Width(c.OutOrStdout()) == 0
}

// Show prints v as JSON if -o json is set, and otherwise calls table.
func Show(c *cobra.Command, v any, table func(*Printer)) (err error) {
	if WantsJSON(c) {
		return WriteJSON(c.OutOrStdout(), v, "  ")
	}
	p := &Printer{W: c.OutOrStdout()}
	if IsWide(c) {
		p.Width = math.MaxInt32
	} else if text := os.Getenv(widthVariable); text != "" {
		if p.Width, err = strconv.Atoi(text); err != nil || p.Width < 1 {
			return fmt.Errorf("$%s: got %q, expected a number of columns, such as 120", widthVariable, text)
		}
	}
	table(p)
	return p.Err
}

// Result is Show for a result that is one line of text.
func Result(c *cobra.Command, v any, format string, args ...any) error {
	return Show(c, v, func(out *Printer) { out.Line(format, args...) })
}

// Printer writes human-readable output. It records the first write error in Err.
type Printer struct {
	W     io.Writer
	Width int // maximum table width; defaults to the width of W if it is a terminal
	Err   error
	spare []string // columns to omit when a table is too wide
}

// Line prints a line with its arguments escaped.
func (p *Printer) Line(format string, args ...any) {
	if p.Err == nil {
		_, p.Err = Fprintf(p.W, format+"\n", args...)
	}
}

// Paragraph prints escaped text, wrapped at the width of tables.
func (p *Printer) Paragraph(text string) {
	for _, line := range wrap(Escape(text), cmp.Or(p.Width, Width(p.W), math.MaxInt32)) {
		p.Line("%s", line)
	}
}

// Table prints aligned columns with a header row.
func (p *Printer) Table(head []string, rows [][]string) { p.Columns(append([][]string{head}, rows...)) }

// Columns prints aligned columns, no wider than the terminal if it is one.
func (p *Printer) Columns(rows [][]string) {
	if p.Err != nil {
		return
	}
	for i, row := range rows {
		rows[i] = slices.Clone(row)
		for j, cell := range row {
			rows[i][j] = Escape(cell)
		}
	}
	rows, leftOut := fit(rows, cmp.Or(p.Width, Width(p.W)), p.spare)
	_, p.Err = io.WriteString(p.W, align(rows))
	if len(leftOut) > 0 && p.Width == 0 {
		p.Line("\ncolumns not shown: %s; add -o wide to see them", strings.Join(slices.Compact(leftOut), ", "))
	}
}
