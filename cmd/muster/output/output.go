package output

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"muster/offers/mesos"
)

// ShowMessage shows an operator's response: -o json is Mesos's own JSON.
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
	_ = c.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"table", "json"}, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
}

// JSON reports whether -o asks for JSON. What is neither that nor a table is an error.
func JSON(c *cobra.Command) (bool, error) {
	format, err := c.Flags().GetString("output")
	if err == nil && format != "json" && format != "table" {
		err = fmt.Errorf("invalid --output %q: must be table or json", format)
	}
	return format == "json", err
}

// Show prints v as JSON, or what table prints for people.
func Show(c *cobra.Command, v any, table func(*Printer)) error {
	asJSON, err := JSON(c)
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

// Printer writes for people and keeps the first error.
type Printer struct {
	W     io.Writer
	Width int // of its tables at most [that of W, if it is a terminal]
	Err   error
	spare []string // columns
}

// Line prints a line with its arguments escaped.
func (p *Printer) Line(format string, args ...any) {
	if p.Err == nil {
		_, p.Err = Fprintf(p.W, format+"\n", args...)
	}
}

// Table prints aligned columns below their heads.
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
		p.Line("\ncolumns not shown: %s; widen the terminal or pipe the output to see them", strings.Join(slices.Compact(leftOut), ", "))
	}
}
