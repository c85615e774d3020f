package output

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

// ShowMessage is like Show, but takes a response of the operator API. With -o json, it prints Mesos's WantsJSON
// encoding.
func ShowMessage(c *cobra.Command, m proto.Message, table func(*Printer)) error {
	text, err := mesos.MarshalJSON(m)
	if err != nil {
		return err
	}
	return Show(c, json.RawMessage(text), table)
}

// AddFlag adds -o to a command.
func AddFlag(c *cobra.Command) {
	c.Flags().StringP("output", "o", "table", "output format: table or json")
	_ = c.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"table", "json"}, cobra.ShellCompDirectiveNoFileComp)) // cannot fail: the flag is defined above
}

// WantsJSON reports whether -o selects WantsJSON. It returns an error for an unknown format.
func WantsJSON(c *cobra.Command) (bool, error) {
	format, err := c.Flags().GetString("output")
	if err == nil && format != "json" && format != "table" {
		err = fmt.Errorf("invalid --output %q: must be table or json", format)
	}
	return format == "json", err
}

// Show prints v as WantsJSON if -o json is set, and otherwise calls table.
func Show(c *cobra.Command, v any, table func(*Printer)) error {
	asJSON, err := WantsJSON(c)
	if err != nil {
		return err
	}
	if asJSON {
		return WriteJSON(c.OutOrStdout(), v, "  ")
	}
	p := &Printer{W: c.OutOrStdout()}
	table(p)
	return p.Err
}

// Printer writes human-readable output. It records the first write error in Err.
type Printer struct {
	W     io.Writer
	Width int // maximum table width; defaults to the width of W if it is a terminal
	Err   error
	spare []string // columns to omit when a table is too wide

	widenHint string // how to see the omitted columns [pipe the output]
}

// Line prints a line with its arguments escaped.
func (p *Printer) Line(format string, args ...any) {
	if p.Err == nil {
		_, p.Err = Fprintf(p.W, format+"\n", args...)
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
		p.Line("")
		p.Paragraph(fmt.Sprintf("columns not shown: %s; widen the terminal or %s to see them",
			strings.Join(slices.Compact(leftOut), ", "), cmp.Or(p.widenHint, "pipe the output")))
	}
}

// Paragraph prints escaped text, wrapped at standardWidth.
func (p *Printer) Paragraph(text string) {
	for _, line := range wrap(Escape(text), standardWidth) {
		p.Line("%s", line)
	}
}

// standardWidth is the width of output that has no terminal to fit, such as a log.
const standardWidth = 120

// AddWideFlag adds --wide to a command that calls FitUnlessWide.
func AddWideFlag(c *cobra.Command) {
	c.Flags().Bool("wide", false, fmt.Sprintf("show all columns, instead of fitting the terminal or %d characters", standardWidth))
}

// FitUnlessWide fits later tables to the terminal or else to standardWidth, unless c has --wide set. A hidden, older
// spelling of a command still writes all columns to a pipe, because scripts rely on them.
func (p *Printer) FitUnlessWide(c *cobra.Command) {
	p.widenHint = "use --wide"
	if c.Flag("wide").Value.String() == "true" {
		p.Width = math.MaxInt32
	} else if Width(p.W) == 0 && !c.Hidden {
		p.Width = standardWidth
	}
}
